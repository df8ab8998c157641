#include "backup/agent/rollback_plan.h"

#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"

namespace multiraft::agent {
namespace {

/// A larger span is read from the backup again, so that it need not fit into TMPDIR.
constexpr uint64_t kKeptSpanBytesMax = 256 * limits::kMiB;
/// In base64, this stays below the 1 MiB that nginx accepts by default.
constexpr size_t kBatchBytesMax = 650'000;
/// About the JSON that surrounds a write.
constexpr size_t kWriteOverheadBytes = 64;

void add_to_counts(Difference difference, RollbackCounts& counts) {
  counts.missing += difference == Difference::kMissing ? 1 : 0;
  counts.changed += difference == Difference::kChanged ? 1 : 0;
  counts.extra += difference == Difference::kExtra ? 1 : 0;
  counts.equal += difference == Difference::kEqual ? 1 : 0;
  counts.expired += difference == Difference::kExpired ? 1 : 0;
  counts.locks += difference == Difference::kLock ? 1 : 0;
}

Status malformed_saved_row() {
  return {StatusCode::kCorruption, "a row of the backup is malformed"};
}

}  // namespace

Status SavedKeys::read_source(ChangeSink sink) {
  const auto rename = [&](std::string_view saved_key, std::string_view row) -> Status {
    const std::string key = scope_.new_prefix + std::string(saved_key.substr(scope_.prefix.size()));
    if (key.size() <= limits::kKeyBytesMax) return sink(key, row);
    return {StatusCode::kTooLarge, "a key would exceed 4 KiB: choose a shorter --to-prefix"};
  };
  // The source would put the name of its file before an error of the sink.
  Status stopped;
  const Status read = source_.read_keys(
      scope_.source,
      [&](std::string_view key, std::string_view row) { return stopped = rename(key, row); });
  return stopped ? read : stopped;
}

Result<uint64_t> SavedKeys::check() {
  uint64_t keys = 0;
  uint64_t bytes = 0;
  MR_RETURN_IF_ERROR(read_source([&](std::string_view key, std::string_view row) {
    if (!kv::decode_stored(row)) return malformed_saved_row();
    ++keys;
    bytes += key.size() + row.size();
    if (rows_ && (bytes > kKeptSpanBytesMax || !rows_->add(key, row))) rows_.reset();
    return Status::ok();
  }));
  return keys;
}

Status SavedKeys::for_each(ChangeSink sink) {
  if (!rows_) return read_source(sink);
  for (SortedRecords::Cursor cursor(*rows_, "");; cursor.pop()) {
    const auto next = cursor.peek();
    if (!next || !*next) return next.status();
    MR_RETURN_IF_ERROR(sink((*next)->key, (*next)->value));
  }
}

Result<SpanComparison> compare_span(SavedKeys& saved, LiveKeys& live, const RollbackScope& scope,
                                    uint64_t now_ms, WriteSink sink,
                                    absl::FunctionRef<void()> on_key) {
  SpanComparison found;
  const ExpiryRules rules{saved.point_ms(), now_ms, scope.revived_ttl_seconds};
  const auto compare_one = [&](std::string_view key, const std::optional<KeyState>& then,
                               const LiveKey* present) -> Status {
    on_key();
    std::optional<KeyState> now;
    if (present != nullptr) {
      now = KeyState{present->value, present->expires_at.value};
      found.live.add(key, row_checksum(present->stored()));
    }
    const auto [difference, expires_ms] = compare_key(then, now, rules);
    add_to_counts(difference, found.counts);
    const bool removes =
        scope.replaces && (difference == Difference::kChanged || difference == Difference::kExtra);
    if (!removes && difference != Difference::kMissing) return Status::ok();
    ++found.writes;
    found.removals += removes ? 1 : 0;
    PlannedWrite write{.key = std::string(key), .expires_ms = expires_ms};
    if (difference != Difference::kExtra) write.value = then->value;
    if (present != nullptr) write.replaces = present->revision;
    write.is_expiring = present != nullptr && !removes;
    return sink(difference, write, present);
  };
  const auto compare_saved = [&](std::string_view key, std::string_view row) -> Status {
    const std::optional<kv::StoredValue> stored = kv::decode_stored(row);
    if (!stored) return malformed_saved_row();
    const KeyState then{stored->value, stored->expires_at.value};
    for (;; live.pop()) {
      const Result<const LiveKey*> next = live.front();
      if (!next) return next.status();
      if (*next == nullptr || (*next)->key > key) return compare_one(key, then, nullptr);
      if ((*next)->key == key) {
        const Status compared = compare_one(key, then, *next);
        live.pop();
        return compared;
      }
      MR_RETURN_IF_ERROR(compare_one((*next)->key, std::nullopt, *next));
    }
  };
  MR_RETURN_IF_ERROR(saved.for_each(compare_saved));
  MR_RETURN_IF_ERROR(live.for_each(
      [&](const LiveKey& extra) { return compare_one(extra.key, std::nullopt, &extra); }));
  return found;
}

RollbackPlan::RollbackPlan(env::Environment& env, const std::string& temporary_directory) {
  while (stages_.size() <= static_cast<size_t>(Stage::kGrowing)) {
    stages_.emplace_back(env, temporary_directory);
  }
}

Status RollbackPlan::add(const PlannedWrite& write, const LiveKey* replaced) {
  Stage stage = Stage::kGrowing;
  if (!write.value) {
    stage = Stage::kDeletions;
  } else if (replaced != nullptr && write.value->size() < replaced->value.size()) {
    stage = Stage::kShrinking;
  }
  ++writes_;
  frees_space_ |= stage != Stage::kGrowing;
  return stages_[static_cast<size_t>(stage)].add(
      write.key, encode_fields(write.replaces, write.value, write.expires_ms, write.is_expiring));
}

RollbackPlan::Cursor::Cursor(const RollbackPlan& plan, Stage stage)
    : records_(plan.stages_[static_cast<size_t>(stage)], "") {}

Result<std::vector<PlannedWrite>> RollbackPlan::Cursor::next_batch(size_t writes_max) {
  std::vector<PlannedWrite> batch;
  for (size_t bytes = 0; batch.size() < writes_max; records_.pop()) {
    const auto next = records_.peek();
    if (!next) return next.status();
    if (!*next) break;
    // A conditional write names its key twice.
    bytes += 2 * (*next)->key.size() + (*next)->value.size() + kWriteOverheadBytes;
    if (bytes > kBatchBytesMax && !batch.empty()) break;
    PlannedWrite& write = batch.emplace_back();
    write.key = (*next)->key;
    if (!decode_fields((*next)->value, write.replaces, write.value, write.expires_ms,
                       write.is_expiring)) {
      return Status(StatusCode::kIoError, "a temporary file has been damaged");
    }
  }
  return batch;
}

}  // namespace multiraft::agent
