#include "library/contention.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/span.h"
#include "library/calling_thread.h"

namespace multiraft::library {
namespace {

constexpr uint64_t kConflictsBeforeReservation = 2;
/// A function that uses other keys in each run then reserves those of all its runs.
constexpr uint64_t kConflictsBeforeReservingAll = 16;
/// A function that picks its keys at random repeats some by chance, which is no pattern.
constexpr uint64_t kStreakBeforeReservingAPart = 3;
constexpr int64_t kHoldMarginMs = 50;

bool overlaps_any(const Usage& usage, const std::string& start, const std::string& end) {
  const auto above = usage.spans.lower_bound(end);
  return above != usage.spans.begin() && start < std::prev(above)->second;
}

/// A reservation of keys that the next run does not use would only delay others.
Usage stable_part(Usage last, const Usage& previous) {
  std::erase_if(last.keys, [&](const auto& key) { return !previous.has(key.first); });
  std::erase_if(last.spans,
                [&](const auto& span) { return !overlaps_any(previous, span.first, span.second); });
  return last;
}

size_t reads_of(const Usage& usage) {
  const auto is_read = [](const auto& key) { return key.second.is_read; };
  return usage.spans.size() + static_cast<size_t>(std::ranges::count_if(usage.keys, is_read));
}

kv::LockMode mode_for(const Usage::Key& key) {
  if (key.is_written || (key.is_added_to && key.is_read)) return kv::LockMode::kWrite;
  return key.is_added_to ? kv::LockMode::kAdd : kv::LockMode::kRead;
}

std::vector<kv::Selector> selectors_for(const Usage& usage, bool reserves) {
  std::vector<kv::Selector> selectors;
  for (const auto& [start, end] : usage.spans) {
    const bool is_changed =
        std::any_of(usage.keys.lower_bound(start), usage.keys.lower_bound(end),
                    [](const auto& key) { return mode_for(key.second) != kv::LockMode::kRead; });
    selectors.push_back({start, end, kv::Selector::kKeysMax,
                         usage.scans_values ? kv::Selector::kWholeValues : 0,
                         is_changed ? kv::LockMode::kWrite : kv::LockMode::kRead});
  }
  for (const auto& [name, key] : usage.keys) {
    const bool is_needed =
        usage.covers(name) ? key.is_read && !usage.scans_values : key.is_read || reserves;
    if (is_needed && kv::valid_key(name)) {
      selectors.push_back(
          {name, {}, 1, key.is_read ? kv::Selector::kWholeValues : 0, mode_for(key)});
    }
  }
  return selectors;
}

}  // namespace

bool Usage::covers(const std::string& key) const {
  return overlaps_any(*this, key, key_after(key));
}

bool Usage::has_all(const std::vector<kv::Selector>& selectors) const {
  return std::ranges::all_of(selectors, [this](const kv::Selector& selector) {
    if (!selector.is_span()) return has(selector.start);
    const auto above = spans.upper_bound(selector.start);
    return above != spans.begin() && selector.span_end <= std::prev(above)->second;
  });
}

void Usage::include(const Usage& other) {
  for (const auto& [name, key] : other.keys) {
    Key& own = keys[name];
    own = {own.is_read || key.is_read, own.is_written || key.is_written,
           own.is_added_to || key.is_added_to};
  }
  std::vector<kv::Claim> claims;
  for (const Usage* each : {static_cast<const Usage*>(this), &other}) {
    for (const auto& [start, end] : each->spans) claims.push_back({start, end});
  }
  std::map<std::string, std::string> united;
  for (const kv::Claim& span : kv::joined(std::move(claims)))
    united.emplace(span.start, span.span_end);
  spans = std::move(united);
  scans_values = scans_values || other.scans_values;
}

std::optional<keyspace::RefreshRequest> Contention::after(Usage run, int64_t function_ms,
                                                          int64_t age_ms) {
  const bool reserves = ++conflicts_ >= kConflictsBeforeReservation;
  all_.include(run);
  if (all_.keys.size() + all_.spans.size() > limits::kTransactionItemsMax) all_ = run;
  Usage wanted = reserves ? all_ : run;
  if (reserves && run.writes && conflicts_ < kConflictsBeforeReservingAll) {
    wanted = stable_part(run, previous_);
    streak_ = wanted.keys.empty() && wanted.spans.empty() ? 0 : streak_ + 1;
    if (reads_of(wanted) < reads_of(run) && streak_ < kStreakBeforeReservingAPart) wanted = {};
  }
  keyspace::RefreshRequest request{selectors_for(wanted, reserves), !run.writes};
  if (!run.writes) {
    for (kv::Selector& selector : request.selectors) selector.mode = kv::LockMode::kRead;
  }
  previous_ = std::move(run);
  if (request.selectors.empty() || request.selectors.size() > limits::kTransactionItemsMax) {
    return std::nullopt;
  }
  if (!reserves) return request;
  hold_ms_ = static_cast<uint32_t>(
      std::min<int64_t>(std::max(2 * function_ms + kHoldMarginMs, int64_t{2} * hold_ms_),
                        service::Reservation::kHoldMsMax));
  request.reservation = {1 + random_number() % service::Reservation::kIdMax, hold_ms_,
                         static_cast<uint32_t>(std::min<int64_t>(age_ms, UINT32_MAX))};
  return request;
}

}  // namespace multiraft::library
