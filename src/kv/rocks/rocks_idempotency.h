#pragma once
// RocksDB's index of idempotency keys (docs/adr/0064-an-index-of-idempotency-keys.md).
//
// The requests form a queue of pages in the database (idempotency_rows.h), which is changed in the
// same batches as the group's rows. Only its two ends are in memory. The hashes of the newest
// tokens are in a buffer, and the others in a table in the database (token_table.h), behind a
// filter. So a write reads at most one row of that table and, now and then, the oldest pages. Small
// responses are in the pages too (inline_responses.h).

#include <absl/container/flat_hash_set.h>

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "kv/answer_budget.h"
#include "kv/idempotency.h"
#include "kv/rocks/idempotency_disk.h"

namespace multiraft::kv {

/// One per state machine, and used on its thread. The methods of the base class may be called
/// between load() and end_apply().
class RocksIdempotency final : public IdempotencyIndex {
 public:
  /// `head` is the stored one, if it describes the state at `position`.
  RocksIdempotency(RocksState& state, const StatePosition& position, std::optional<IndexHead> head);
  ~RocksIdempotency() override { forget(); }
  RocksIdempotency(const RocksIdempotency&) = delete;
  RocksIdempotency& operator=(const RocksIdempotency&) = delete;

  /// Call this first in prefetch() and apply(). It notices if a snapshot has replaced the state.
  void follow(TabletId tablet, LogIndex applied);

  /// For prefetch(): looks the command's token up, as far as that needs no disk.
  void want_token(const CommandView& command, IndexReads& reads, AnswerBudget& answers);
  /// Follows want_token(). True if the memory shows that this part of a deletion, or a later one,
  /// has been executed. Its keys then need no listing, which would step over all their tombstones.
  bool has_passed(const CommandView& deletion, const IndexReads& reads);
  /// Follows the last want_token(), and finds the pages that the commands may forget.
  void want_oldest(LogIndex last_index, IndexReads& reads);
  /// The last command may call discard(). Lets the pool spill, so that the worker need not.
  void want_spill(IndexReads& reads);

  /// `is_pending`: the batch has effects of this group. `fetched` may be null.
  void begin_apply(PendingRows& batch, bool is_pending, FetchedIndex* fetched);
  /// Reads or builds whatever prefetch() has not provided.
  Status load();
  /// The group's rows are about to change in another way. Spills the inline responses into the
  /// tablets of `layout`. The next load() builds the index again, and must follow the commit.
  Status discard(const StatePosition& layout);
  /// Records in the batch that the index describes the state at this entry.
  void end_apply(LogIndex last_index);

  const IdempotencyTotals& totals() const override { return head_->totals; }
  Result<std::optional<RememberedRequest>> find(std::string_view token) override;
  Status add(const RememberedRequest& request) override { return append(request, {}); }
  Result<bool> add_inline(const RememberedRequest& request, const Execution& execution) override;
  Result<std::string_view> find_inline(std::string_view row) override;
  bool may_oldest_have_row() const override {
    return oldest_.response.empty() || head_->begin < doubtful_end_;
  }
  RememberedRequest oldest() const override { return oldest_.request; }
  Status drop_oldest() override;
  Result<RememberedRequest> oldest_large() override;
  Status shrink_oldest_large(uint32_t answer_bytes) override;

 private:
  void forget();
  /// Afterwards no earlier task of the pool writes anything.
  void stop_pool_writes();
  Status append(const RememberedRequest& request, std::string_view response);
  /// Valid until the next read or write; empty if there is no such row.
  Result<std::string_view> read(std::string_view key, ReadTier tier);
  void put(std::string_view key, std::string_view contents);
  void erase(std::string_view key);

  Result<std::string*> page(uint64_t number, ReadTier tier = ReadTier::kAny);
  /// The result refers to `row`.
  Result<IndexEntry> entry_at(EntryPlace place, std::string& row);
  /// The entry must keep its size.
  Status replace(EntryPlace place, const IndexEntry& entry);
  /// The places of all requests whose tokens have this hash.
  Result<EntryPlaces> find_places(uint32_t hash, ReadTier tier);
  /// At this size, the buffer is merged into the table.
  uint64_t buffered_max() const;
  void install(NewTokenTable table);
  void erase_table_rows(uint64_t first);
  Result<EntryPlace> oldest_large_place();
  Status load_oldest();
  Status build();
  void update_budget();
  void release_reads();

  RocksState& state_;
  IndexKeys keys_;
  LogIndex applied_;
  std::optional<IndexHead> head_;          ///< Empty if the index has to be built.
  std::optional<TokenMemory> memory_;      ///< Empty if it has to be read.
  IdempotencyUse charged_;                 ///< What the budget counts for this group.
  std::map<uint64_t, std::string> pages_;  ///< The oldest ones, and others that commands need.
  bool has_new_pages_ = false;             ///< `pages_` may exceed its limit.
  absl::flat_hash_set<uint32_t> absent_hashes_;  ///< Prefetched, and not in the table.
  LogIndex prefetched_through_;
  EntryPlace spilled_end_ = 0;  ///< The inline responses before this place have rows too.
  /// Those before this place may have rows, because a spill can be interrupted, even by a crash.
  EntryPlace doubtful_end_ = 0;
  bool is_pool_spilling_ = false;
  bool knows_oldest_ = false;
  IndexEntry oldest_;  ///< Only the size of its response is valid.
  std::string oldest_row_;

  // For the current apply().
  PendingRows* batch_ = nullptr;
  bool has_pending_rows_ = false;
  bool is_loaded_ = false;
  bool has_changed_ = false;
  std::string found_row_;
  std::string response_;
  std::string large_row_;
  std::string buffer_;
};

}  // namespace multiraft::kv
