#include "backup/agent/deleted_spans.h"

#include <map>
#include <optional>
#include <utility>

#include "base/limits.h"

namespace multiraft::agent {
namespace {

constexpr size_t kSpanBufferBytes = 2 * limits::kMiB;

/// Turns spans that come in the order of their starts into the steps of DeletedSpans.
class SpanSweep {
 public:
  explicit SpanSweep(SortedRecords& steps) : steps_(steps) {}

  Status open(std::string_view start, std::string_view end, uint64_t turn) {
    MR_RETURN_IF_ERROR(close_through(start));
    auto next = open_.lower_bound(end);
    if (next != open_.end() && next->second >= turn) return Status::ok();
    next = open_.insert_or_assign(std::string(end), turn).first;
    while (next != open_.begin() && std::prev(next)->second <= turn) open_.erase(std::prev(next));
    return step_at(start);
  }

  Status finish() {
    MR_RETURN_IF_ERROR(close_through(std::nullopt));
    return write_step();
  }

 private:
  struct EndOrder {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return ends_before(a, b); }
  };

  Status close_through(std::optional<std::string_view> key) {
    while (!open_.empty()) {
      const std::string_view end = open_.begin()->first;
      if (end.empty() || (key && end > *key)) break;
      MR_RETURN_IF_ERROR(step_at(open_.extract(open_.begin()).key()));
    }
    return Status::ok();
  }

  /// Several spans can begin or end at one key, so its step waits for the next key.
  Status step_at(std::string_view key) {
    if (key != key_) MR_RETURN_IF_ERROR(write_step());
    key_ = key;
    turn_ = open_.empty() ? 0 : open_.begin()->second;
    return Status::ok();
  }

  Status write_step() {
    if (std::exchange(written_turn_, turn_) == turn_) return Status::ok();
    return steps_.add(key_, encode_fields(turn_));
  }

  SortedRecords& steps_;
  /// The turns by the ends of their spans. A span that a later one hides is left out, so they fall.
  std::map<std::string, uint64_t, EndOrder> open_;
  std::string key_;
  uint64_t turn_ = 0;
  uint64_t written_turn_ = 0;
};

}  // namespace

DeletedSpans::DeletedSpans(env::Environment& env, const std::string& temporary_directory)
    : by_start_(std::make_unique<env::ExternalSorter>(env, temporary_directory, kSpanBufferBytes,
                                                      env::ExternalSorter::Duplicates::kKeepAll)),
      steps_(env, temporary_directory) {}

Status DeletedSpans::add(const KeySpan& span, uint64_t turn) {
  MR_ASSERT(turn > 0);
  if (Span(span).is_empty()) return Status::ok();
  return by_start_->add(span.start, encode_fields(turn) + span.end);
}

Status DeletedSpans::finish() {
  const std::unique_ptr<env::ExternalSorter> spans = std::move(by_start_);
  if (!spans) return Status::ok();
  SpanSweep sweep(steps_);
  MR_RETURN_IF_ERROR(spans->for_each([&](std::string_view start, std::string_view value) {
    return sweep.open(start, value.substr(sizeof(uint64_t)), ByteReader(value).u64());
  }));
  return sweep.finish();
}

Status DeletedSpans::for_each(SpanSink sink) const {
  MR_ASSERT(!by_start_);
  bool is_deleted = false;
  std::string start;
  for (SortedRecords::Cursor steps(steps_, "");; steps.pop()) {
    const auto step = steps.peek();
    if (!step) return step.status();
    if (!*step) return is_deleted ? sink({start, ""}) : Status::ok();
    const bool was_deleted = std::exchange(is_deleted, ByteReader((*step)->value).u64() > 0);
    if (!was_deleted) start = (*step)->key;
    if (was_deleted && !is_deleted) MR_RETURN_IF_ERROR(sink({start, std::string((*step)->key)}));
  }
}

Result<uint64_t> DeletedSpans::Cursor::turn_of(std::string_view key) {
  for (;; steps_.pop()) {
    const auto step = steps_.peek();
    if (!step) return step.status();
    if (!*step || (*step)->key > key) return turn_;
    turn_ = ByteReader((*step)->value).u64();
  }
}

}  // namespace multiraft::agent
