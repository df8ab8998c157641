#include "etcd/mvcc/version_finder.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "base/small_limits.h"

namespace multiraft::mvcc {
namespace {

constexpr size_t kLookupsBeforeWindow = 16;
constexpr size_t kWindowBytesMax = size_t{2} << 20;
constexpr size_t kCandidateBytes = 112;

}  // namespace

// The walk ends because decode_version() accepts only a predecessor at an earlier position. It
// needs no row that the sweep has removed: callers read at or after the compacted revision, and the
// predecessor of a later change is still there.
Head VersionFinder::find(std::string_view key, Position newest) {
  if (window_.end_key && key >= *window_.end_key) window_ = Window(revision_);
  // A command that writes gets here only with damaged rows, and must then read the same rows in
  // every release.
  const bool may_scan = revision_ < state_.meta.revision;
  Position at = find_in_window(key).value_or(newest);
  while (at.revision > 0) {
    const std::optional<Version> version = state_.version_at(at);
    if (!version) break;
    if (at.revision <= revision_) return version->head;
    at = version->before;
    if (at.revision <= revision_ || !may_scan) continue;
    const auto lookups = static_cast<size_t>(++window_.lookups);
    if (std::has_single_bit(lookups) && lookups >= limit_of("version walk", kLookupsBeforeWindow)) {
      widen(key, window_.lookups);
      at = find_in_window(key).value_or(at);
    }
  }
  return {};
}

// The window may reach below the compacted revision. That is safe because the sweep removes the
// versions of a key from the oldest on, so it never uncovers a version that was replaced.
std::optional<Position> VersionFinder::find_in_window(std::string_view key) const {
  const auto found = window_.candidates.find(key);
  if (found == window_.candidates.end()) return std::nullopt;
  const Candidate& candidate = found->second;
  if (!candidate.is_certain && candidate.position.revision < window_.first) return std::nullopt;
  return candidate.position;
}

void VersionFinder::widen(std::string_view first_key, int64_t steps) {
  const int64_t now = state_.meta.revision;
  int64_t later_steps = steps;
  window_.later = scan(window_.later, now, first_key, later_steps).value_or(Position{now + 1, 0});
  while (steps > 0 && window_.first > 1) {
    const int64_t revisions = revision_ + 2 - window_.first;
    if (!window_.earlier) {
      window_.section = std::max<int64_t>(1, window_.first - revisions);
      window_.earlier = Position{window_.section, 0};
    }
    // A section that was swept has few rows, but the engine may have to step over their deletions.
    const int64_t steps_left_max = steps - revisions;
    window_.earlier = scan(*window_.earlier, window_.first - 1, first_key, steps);
    if (!window_.earlier) window_.first = window_.section;
    steps = std::min(steps, steps_left_max);
  }
}

std::optional<Position> VersionFinder::scan(Position from, int64_t last, std::string_view first_key,
                                            int64_t& steps) {
  std::optional<Position> next;
  state_.for_each_change(from, last, [&](const Version& change) {
    if (steps <= 0) {
      next = change.head.position;
      return false;
    }
    steps -= scan_steps_of(change);
    if (change.key >= first_key && span_.contains(change.key)) note(change);
    return true;
  });
  return next;
}

void VersionFinder::note(const Version& change) {
  const bool is_later = change.head.position.revision > revision_;
  if (is_later && change.before.revision > revision_) return;
  if (window_.end_key && change.key >= *window_.end_key) return;
  const auto [entry, is_new] = window_.candidates.try_emplace(std::string(change.key));
  Candidate& candidate = entry->second;
  if (is_later) candidate = {change.before, true};
  if (!candidate.is_certain)
    candidate.position = std::max(candidate.position, change.head.position);
  if (is_new) window_.bytes += kCandidateBytes + change.key.size();
  while (window_.bytes > limit_of("version window", kWindowBytesMax, 2 * kCandidateBytes)) {
    auto last = window_.candidates.extract(std::prev(window_.candidates.end()));
    window_.bytes -= kCandidateBytes + last.key().size();
    window_.end_key = std::move(last.key());
  }
}

}  // namespace multiraft::mvcc
