#include "kv/rocks/inline_responses.h"

#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/small_limits.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/lowest_rows.h"
#include "kv/rocks/varint.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

/// Each commit rewrites the last page, so a longer response is cheaper in a row.
constexpr size_t kInlineAnswerBytesMax = 256;
/// An answer begins with its flags and a revision, which is usually that of its row.
constexpr size_t kAnswerHeadBytes = 1 + sizeof(Revision);
constexpr size_t kInlineSortBytesMax = 16 * limits::kMiB;

class InlineRowCursor final : public RecordCursor {
 public:
  InlineRowCursor(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db, GroupId group,
                  StatePosition state, const rocksdb::Snapshot* snapshot)
      : others_(std::move(rows)),
        db_(db),
        group_(group),
        state_(std::move(state)),
        snapshot_(snapshot) {}

  Result<bool> next(Record& out) override {
    if (!is_holding_ && !have_others_ended_) {
      const Result<bool> more = others_->next(held_);
      if (!more) return more.status();
      is_holding_ = *more;
      have_others_ended_ = !*more;
    }
    if (!is_holding_ || held_.space >= Space::kIdempotency) {
      if (given_ == sorted_.size() && !is_last_pass_) MR_RETURN_IF_ERROR(sort_next_rows());
      if (given_ < sorted_.size() && take_inline_row(out)) return true;
    }
    out = held_;
    return std::exchange(is_holding_, false);
  }

  void pause() override {
    if (is_holding_) {
      paused_ = {std::string(held_.key), std::string(held_.stored)};
      held_ = {held_.space, paused_.key, paused_.stored};
    }
    others_->pause();
  }

 private:
  /// False if the held row comes first.
  bool take_inline_row(Record& out) {
    const LowestRows::Row& row = sorted_[given_];
    if (is_holding_ && held_.space == Space::kIdempotency) {
      if (held_.key < row.key) return false;
      // A response that has been spilled exists in both places until the index is discarded.
      if (held_.key == row.key) is_holding_ = false;
    }
    ++given_;
    out = {Space::kIdempotency, row.key, row.stored};
    return true;
  }

  Status sort_next_rows() {
    const Result<std::optional<IndexHead>> stored = read_index_head(db_, group_, state_, snapshot_);
    if (!stored) return stored.status();
    LowestRows lowest(sorted_.empty() ? std::string() : sorted_.back().key,
                      limit_of("sorted inline rows", kInlineSortBytesMax));
    sorted_ = std::vector<LowestRows::Row>();
    given_ = 0;
    if (const std::optional<IndexHead>& head = *stored; head && head->has_inline_responses()) {
      IndexKeys keys(state_.tablet, group_);
      PageReader pages(db_, group_, keys, *head, snapshot_);
      MR_RETURN_IF_ERROR(for_each_inline_row(
          group_, head->begin, head->inline_end, [&](uint64_t page) { return pages.read(page); },
          [&](std::string_view row, std::string_view contents) {
            lowest.offer(row, contents);
            return Status::ok();
          }));
    }
    is_last_pass_ = lowest.complete();
    sorted_ = lowest.take();
    return Status::ok();
  }

  const std::unique_ptr<RecordCursor> others_;
  rocksdb::DB& db_;
  const GroupId group_;
  const StatePosition state_;
  const rocksdb::Snapshot* const snapshot_;

  Record held_;  ///< The next one of `others_`.
  bool is_holding_ = false;
  bool have_others_ended_ = false;
  LowestRows::Row paused_;  ///< Keeps `held_` valid while `others_` has no iterator.
  std::vector<LowestRows::Row> sorted_;
  size_t given_ = 0;  ///< Of `sorted_`.
  bool is_last_pass_ = false;
};

}  // namespace

bool pack_response(const RememberedRequest& request, const Execution& execution,
                   std::string& packed) {
  const std::string_view answer = execution.answer.data.view();
  // A large response is rewritten when it shrinks, and a mark can replace the row of its token.
  if (answer.size() < kAnswerHeadBytes || answer.size() > kInlineAnswerBytesMax ||
      request.has_large_answer() || request.token() == kMergeMarkToken ||
      request.token() == kHorizonToken) {
    return false;
  }
  packed.clear();
  append_varint(request.revision.value, packed);
  ByteWriter out(packed);
  out.u64(execution.fingerprint);
  out.u8(static_cast<uint8_t>(execution.answer.code));
  ByteReader in(answer);
  out.u8(in.u8());
  append_varint(in.u64() ^ request.revision.value, packed);
  out.bytes(answer.substr(kAnswerHeadBytes));
  return true;
}

bool unpack_response(const IndexEntry& entry, std::string& stored) {
  constexpr size_t kFingerprintCodeAndFlagsBytes = sizeof(uint64_t) + 2;
  ByteReader in(entry.response);
  const Revision revision(read_varint(in));
  stored = ValueHead(revision).view();
  ByteWriter out(stored);
  out.u64(entry.request.time.value);
  out.bytes(in.bytes(kFingerprintCodeAndFlagsBytes));
  out.u64(read_varint(in) ^ revision.value);
  const std::string_view results = in.bytes(in.remaining());
  out.bytes(results);
  return !in.failed() && revision.value < ValueHead::kExpires &&
         kAnswerHeadBytes + results.size() == entry.request.answer_bytes;
}

Status for_each_inline_row(GroupId group, EntryPlace place, EntryPlace end, ReadIndexPage read,
                           TakeInlineRow take) {
  std::string stored;
  return for_each_entry(group, place, end, read, [&](const IndexEntry& entry, EntryPlace) {
    if (entry.response.empty()) return Status::ok();
    return unpack_response(entry, stored) ? take(entry.request.row, stored) : damaged_index(group);
  });
}

std::unique_ptr<RecordCursor> with_inline_rows(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db,
                                               GroupId group, const StatePosition& state,
                                               const rocksdb::Snapshot* snapshot) {
  return std::make_unique<InlineRowCursor>(std::move(rows), db, group, state, snapshot);
}

}  // namespace multiraft::kv
