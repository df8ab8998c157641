#include "backup/agent/undo_point.h"

#include <algorithm>
#include <utility>

#include "backup/agent/change_set.h"
#include "backup/agent/point_source.h"
#include "base/field_codec.h"

namespace multiraft::agent {
namespace {

constexpr int64_t kUndoPointPollNs = 200 * env::kMillisecond;

/// An empty row is a deletion.
Status pass_checksum(std::string_view key, std::string_view row,
                     absl::FunctionRef<Status(std::string_view, uint64_t)> sink) {
  const std::optional<kv::StoredValue> stored = kv::decode_stored(row);
  return stored ? sink(key, row_checksum(*stored)) : Status::ok();
}

}  // namespace

UndoPointFinder::UndoPointFinder(backup::Clients& clients, storage::Storage& location, KeySpan span,
                                 std::string temporary_directory)
    : clients_(clients),
      location_(location),
      span_(std::move(span)),
      temporary_directory_(std::move(temporary_directory)) {}

Status UndoPointFinder::read_all(const RestorePlan& plan, ChecksumSink sink) {
  const auto source = PointSource::open(clients_.environment(), location_, plan, span_,
                                        temporary_directory_, nullptr);
  if (!source) return source.status();
  return (*source)->read_keys(span_, [&](std::string_view key, std::string_view row) {
    return pass_checksum(key, row, sink);
  });
}

Status UndoPointFinder::read_later_changes(RestorePlan plan, ChecksumSink sink) {
  if (!plan_->changes.empty()) {
    const Result<ChangeFileHeader> last = check_change_file(location_, plan_->changes.back());
    if (!last) return last.status();
    plan.from = last->until();
    plan.changes.erase(plan.changes.begin(), plan.changes.begin() + std::ssize(plan_->changes));
  }
  const Result<ChangeSet> changes = ChangeSet::collect(clients_.environment(), location_, plan,
                                                       span_, temporary_directory_, nullptr);
  if (!changes) return changes.status();
  ChangeSet::Cursor later(*changes, span_.start);
  const auto pass_change = [&](std::string_view key, std::string_view row) {
    return pass_checksum(key, row, sink);
  };
  for (SortedRecords::Cursor earlier(*checksums_, "");; earlier.pop()) {
    const auto next = earlier.peek();
    if (!next) return next.status();
    if (!*next) return later.advance_to("", pass_change);
    const auto [key, checksum] = **next;
    MR_RETURN_IF_ERROR(later.advance_to(key, pass_change));
    const Result<bool> is_hidden = later.hides(key);
    if (!is_hidden) return is_hidden.status();
    if (!*is_hidden) MR_RETURN_IF_ERROR(sink(key, ByteReader(checksum).u64()));
  }
}

Status UndoPointFinder::catch_up() {
  Result<Catalog> catalog = Catalog::load(location_);
  if (!catalog) return catalog.status();
  Result<RestorePlan> plan = catalog->plan(std::nullopt);
  if (!plan) return plan.status();
  if (plan_ && plan_->point == plan->point) return Status::ok();

  SortedRecords checksums(clients_.environment(), temporary_directory_);
  SpanDigest digest;
  const auto keep = [&](std::string_view key, uint64_t checksum) {
    digest.add(key, checksum);
    return checksums.add(key, encode_fields(checksum));
  };
  const bool only_adds =
      plan_ && plan_->base == plan->base &&
      std::ranges::mismatch(plan_->changes, plan->changes).in1 == plan_->changes.end();
  MR_RETURN_IF_ERROR(only_adds ? read_later_changes(*plan, keep) : read_all(*plan, keep));
  catalog_.emplace(std::move(*catalog));
  plan_ = std::move(*plan);
  checksums_.emplace(std::move(checksums));
  digest_ = digest;
  return Status::ok();
}

Result<bool> UndoPointFinder::wait_for(const SpanDigest& state, uint64_t now_ms,
                                       int64_t patience_ns) {
  const env::Clock& clock = clients_.environment().clock();
  const env::MonotonicTime deadline = clock.now() + patience_ns;
  for (;;) {
    MR_RETURN_IF_ERROR(catch_up());
    if (digest_ == state) return true;
    const std::vector<Period> periods = catalog_->periods();
    const bool has_agent = !periods.empty() && now_ms <= periods.back().next_due_ms;
    if (!has_agent || clock.now() >= deadline) return false;
    MR_RETURN_IF_ERROR(clients_.pause(kUndoPointPollNs));
  }
}

}  // namespace multiraft::agent
