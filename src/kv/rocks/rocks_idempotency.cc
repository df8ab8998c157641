#include "kv/rocks/rocks_idempotency.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/range_groups.h"
#include "kv/rocks/inline_responses.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/row_keys.h"

namespace multiraft::kv {
namespace {

/// A worker looks at no more pages for one prefetch(), and leaves the others to the pool.
constexpr size_t kPagesOnWorkerMax = 256;

/// A group whose requests take more than this gives new ones their rows. A range waits for the
/// spill when it is split or merged. An explicit group only has to sort them for a snapshot.
size_t inline_bytes_max(GroupId group, const IdempotencyTotals& totals) {
  // The wait depends mostly on the number of responses. Up to the number that a range keeps for
  // long, longer keys therefore do not make its writes more expensive.
  const size_t range_mib = totals.long_surplus_with(0) == 0 ? 32 : 12;
  return limit_of("inline bytes", (is_range_group(group) ? range_mib : 64) * limits::kMiB);
}

/// What the small responses would take as rows.
uint64_t spilled_bytes(const IdempotencyTotals& totals) {
  return totals.stored_bytes() - totals.all.large_answer_bytes;
}

}  // namespace

RocksIdempotency::RocksIdempotency(RocksState& state, const StatePosition& position,
                                   std::optional<IndexHead> head)
    : state_(state),
      keys_(position.tablet, state.group),
      applied_(position.position.index),
      head_(std::move(head)) {
  if (head_ && empty()) memory_.emplace();
  if (head_) doubtful_end_ = head_->inline_end;
  update_budget();
}

void RocksIdempotency::follow(TabletId tablet, LogIndex applied) {
  if (tablet == keys_.tablet() && applied == applied_) return;
  forget();
  keys_ = IndexKeys(tablet, state_.group);
  applied_ = applied;
}

// The stored head is no longer confirmed, so a restart does not use it either.
Status RocksIdempotency::discard(const StatePosition& layout) {
  if (head_ && head_->inline_end > 0) {
    MR_RETURN_IF_ERROR(for_each_inline_row(
        state_.group, std::max(head_->begin, spilled_end_), head_->inline_end,
        [this](uint64_t number) -> Result<std::string_view> {
          if (number == head_->last_page_number) return std::string_view(head_->last_page);
          const Result<std::string_view> row = read(keys_.page(number), ReadTier::kAny);
          if (!row) return row;
          return std::string_view(response_ = *row);  // It may lie in the batch, which grows.
        },
        [&](std::string_view row, std::string_view stored) {
          const TabletId tablet = tablet_of_row(layout, Space::kIdempotency, row);
          batch_->put(TabletPrefix(tablet, Space::kIdempotency).view(), row, stored, {});
          return Status::ok();
        }));
    put(keys_.head(), kUnfinishedIndex);
  }
  forget();
  return Status::ok();
}

void RocksIdempotency::stop_pool_writes() {
  ++state_.index_builds;
  state_.engine.index_writes().await(state_.group);
}

void RocksIdempotency::forget() {
  spilled_end_ = doubtful_end_ = 0;
  knows_oldest_ = false;
  head_.reset();
  memory_.reset();
  is_loaded_ = false;
  pages_.clear();
  release_reads();
  update_budget();
}

void RocksIdempotency::update_budget() {
  IdempotencyUse use;
  if (head_) use = {head_->totals.all.count, head_->buffered_count};
  if (head_) use.surplus_bytes = head_->totals.surplus_bytes();
  if (memory_) use.filter_bytes = memory_->filter.bytes();
  state_.engine.idempotency_budget().change(std::exchange(charged_, use), use);
}

void RocksIdempotency::release_reads() {
  // clear() would keep the memory.
  if (absent_hashes_.capacity() > 0) absl::flat_hash_set<uint32_t>().swap(absent_hashes_);
  if (!std::exchange(has_new_pages_, false) || pages_.empty()) return;
  const size_t bytes_max = read_ahead_bytes(state_, *head_);
  auto kept = pages_.begin();
  for (size_t bytes = 0; kept != pages_.end() && bytes < bytes_max; ++kept) {
    bytes += kept->second.size();
  }
  pages_.erase(kept, pages_.end());
}

// -- Rows.

Result<std::string_view> RocksIdempotency::read(std::string_view key, ReadTier tier) {
  const std::string_view prefix = key.substr(0, kTabletPrefixBytes);
  key.remove_prefix(kTabletPrefixBytes);
  if (has_pending_rows_) {
    if (const auto pending = batch_->find(prefix, key)) return *pending;
  }
  buffer_.clear();
  rocksdb::PinnableSlice found(&buffer_);
  const Result<std::string_view> row =
      find_committed(state_, prefix, key, read_options(tier), found);
  if (!row || row->empty()) return row;
  // A pinned block must not outlive this call, because an idle group would keep it in the cache.
  if (found.IsPinned()) buffer_.assign(*row);
  return std::string_view(buffer_);
}

void RocksIdempotency::put(std::string_view key, std::string_view contents) {
  has_pending_rows_ = true;
  batch_->put(key.substr(0, kTabletPrefixBytes), key.substr(kTabletPrefixBytes), contents, {});
}

void RocksIdempotency::erase(std::string_view key) {
  has_pending_rows_ = true;
  batch_->erase(key.substr(0, kTabletPrefixBytes), key.substr(kTabletPrefixBytes), {});
}

Result<std::string*> RocksIdempotency::page(uint64_t number, ReadTier tier) {
  if (number == head_->last_page_number) return &head_->last_page;
  // Nearly every call asks for the oldest page, which needs no search.
  if (!pages_.empty() && pages_.begin()->first == number) return &pages_.begin()->second;
  if (const auto known = pages_.find(number); known != pages_.end()) return &known->second;
  const Result<std::string_view> row = read(keys_.page(number), tier);
  if (!row) return row.status();
  if (row->empty()) return damaged_index(state_.group);
  has_new_pages_ = true;
  return &pages_.emplace(number, *row).first->second;
}

Result<IndexEntry> RocksIdempotency::entry_at(EntryPlace place, std::string& row) {
  const Result<std::string*> bytes = page(page_of(place));
  if (!bytes) return bytes.status();
  const std::optional<IndexEntry> entry = decode_index_entry(**bytes, offset_of(place), &row);
  if (!entry) return damaged_index(state_.group);
  return *entry;
}

Status RocksIdempotency::replace(EntryPlace place, const IndexEntry& entry) {
  const uint64_t number = page_of(place);
  const Result<std::string*> bytes = page(number);
  if (!bytes) return bytes.status();
  std::string encoded = (*bytes)->substr(0, offset_of(place));
  encode_index_entry(entry, encoded);
  MR_ASSERT(encoded.size() == offset_of(place) + entry.bytes);
  encoded.copy((*bytes)->data(), encoded.size());
  if (number != head_->last_page_number) put(keys_.page(number), **bytes);
  has_changed_ = true;
  return load_oldest();
}

// -- The hashes of tokens.

Result<EntryPlaces> RocksIdempotency::find_places(uint32_t hash, ReadTier tier) {
  EntryPlaces places = memory_->buffer.find(hash);
  if (head_->table_rows == 0 || !memory_->filter.may_contain(hash) ||
      absent_hashes_.contains(hash)) {
    return places;
  }
  const Result<std::string_view> bytes =
      read(keys_.table(table_row_of(hash, head_->table_rows)), tier);
  if (!bytes) return bytes.status();
  const std::optional<TokenTableRow> row = TokenTableRow::decode(*bytes, *head_);
  if (!row) return damaged_index(state_.group);
  const EntryPlaces stored = row->find(hash);
  if (stored.empty() && tier == ReadTier::kCached) absent_hashes_.insert(hash);
  places.insert(places.end(), stored.begin(), stored.end());
  return places;
}

uint64_t RocksIdempotency::buffered_max() const {
  return state_.engine.idempotency_budget().buffered_max(totals().all.count);
}

void RocksIdempotency::install(NewTokenTable table) {
  for (uint64_t i = 0; i < table.rows.size(); ++i) put(keys_.table(i), table.rows[i]);
  erase_table_rows(table.rows.size());
  head_->set_table(table.rows.size());
  memory_ = {TokenHashes(), std::move(table.filter)};
  absent_hashes_.clear();
  has_changed_ = true;
}

void RocksIdempotency::erase_table_rows(uint64_t first) {
  while (head_->table_rows > first) erase(keys_.table(--head_->table_rows));
}

// -- Reading in advance.

void RocksIdempotency::want_token(const CommandView& command, IndexReads& reads,
                                  AnswerBudget& answers) {
  ++reads.commands;
  reads.oldest.now = std::max(reads.oldest.now, command.time);
  if (!command.stamp || command.stamp->saves_memory) reads.oldest.keeps_recent = false;
  if (!command.stamp || !command.stamp->keeps_long) reads.oldest.keeps_long = false;
  if (!head_ || !reads.is_committed) return answers.add_unknown();
  has_pending_rows_ = false;
  const uint32_t hash = hash_of_token(head_->hash_seed, command.options.token);
  bool is_new = false;
  if (memory_) {
    const Result<EntryPlaces> places = find_places(hash, ReadTier::kCached);
    if (!places) reads.hashes.push_back(hash);
    is_new = places && places->empty();
  } else if (head_->table_rows > 0) {
    reads.hashes.push_back(hash);
  }
  if (!is_new) answers.add_retry(totals().answer_bytes_bound());
  if (empty()) return;
  if (knows_oldest_) {
    if (overdue(command.time)) answers.add_overdue();
    return;
  }
  const Result<std::string*> first = page(page_of(head_->begin), ReadTier::kCached);
  const auto entry =
      first ? decode_index_entry(**first, offset_of(head_->begin), nullptr) : std::nullopt;
  if (!entry || is_request_overdue(entry->request.time, command.time)) answers.add_overdue();
}

bool RocksIdempotency::has_passed(const CommandView& deletion, const IndexReads& reads) {
  if (!deletion.stamp || !deletion.stamp->resumes || !reads.is_committed || !head_ || !memory_) {
    return false;
  }
  const std::string_view token = deletion.options.token;
  const Result<EntryPlaces> places =
      find_places(hash_of_token(head_->hash_seed, token), ReadTier::kCached);
  if (!places || places->empty()) return false;
  const EntryPlace newest = *std::ranges::max_element(*places);
  const Result<std::string*> bytes = page(page_of(newest), ReadTier::kCached);
  std::string row;
  const auto entry = bytes ? decode_index_entry(**bytes, offset_of(newest), &row) : std::nullopt;
  return entry && entry->request.token() == token && row >= idempotency_row(deletion.key, token);
}

void RocksIdempotency::want_oldest(LogIndex last_index, IndexReads& reads) {
  prefetched_through_ = last_index;
  if (!reads.is_committed) return;
  reads.tablet = keys_.tablet();
  reads.builds = !head_;
  reads.build_number = reads.builds ? ++state_.index_builds : state_.index_builds.load();
  if (reads.builds) return;
  OldestPages& oldest = reads.oldest;
  oldest.place = head_->begin;
  oldest.displaced_max = std::min<uint64_t>(totals().surplus_with(reads.commands),
                                            reads.commands * kDisplacedPerCommandMax);
  oldest.long_surplus = totals().long_surplus_with(reads.commands);
  // Usually the pages that were read in advance suffice, even with one request in each.
  const bool has_pages = knows_oldest_ && !overdue(oldest.now) &&
                         (pages_.size() > oldest.displaced_max || oldest.displaced_max == 0);
  while (!has_pages && page_of(oldest.place) < head_->last_page_number) {
    const Result<std::string*> bytes = page(page_of(oldest.place), ReadTier::kCached);
    reads.reads_pages =
        !bytes || page_of(oldest.place) >= page_of(head_->begin) + kPagesOnWorkerMax;
    if (reads.reads_pages || !oldest.pass(**bytes)) break;
  }
  reads.loads_memory = !memory_;
  reads.merges_table = head_->buffered_count >= buffered_max();
  if (reads.merges_table && memory_) {
    reads.buffer = memory_->buffer;
    reads.filter_bytes = memory_->filter.bytes();
  }
  if (reads.reads_pages || reads.loads_memory || reads.merges_table || !reads.hashes.empty()) {
    reads.head = head_;
  }
}

void RocksIdempotency::want_spill(IndexReads& reads) {
  if (!head_ || !reads.is_committed) return;
  const EntryPlace first = std::max(head_->begin, spilled_end_);
  if (first >= head_->inline_end) return;
  reads.tablet = keys_.tablet();
  reads.build_number = ++state_.index_builds;
  reads.spills_from = first;
  reads.head = head_;
  doubtful_end_ = head_->inline_end;
  is_pool_spilling_ = true;
}

// -- Applying.

void RocksIdempotency::begin_apply(PendingRows& batch, bool is_pending, FetchedIndex* fetched) {
  batch_ = &batch;
  has_pending_rows_ = is_pending;
  is_loaded_ = has_changed_ = false;
  const bool is_fetched = fetched != nullptr && fetched->tablet == keys_.tablet() &&
                          fetched->build_number == state_.index_builds;
  // A spill that is still running could write the row of a request after it has been forgotten.
  if (std::exchange(is_pool_spilling_, false) && (!is_fetched || fetched->spilled_end == 0)) {
    stop_pool_writes();
  }
  if (!is_fetched) return;
  if (fetched->built) {
    forget();
    head_ = std::move(fetched->built);
    has_changed_ = true;
  }
  if (!head_) return;
  spilled_end_ = std::max(spilled_end_, fetched->spilled_end);
  if (fetched->memory) memory_ = std::move(fetched->memory);
  has_new_pages_ = true;
  pages_.merge(fetched->pages);
  absent_hashes_.insert(fetched->absent_hashes.begin(), fetched->absent_hashes.end());
  if (fetched->table) install(std::move(*fetched->table));
}

/// The rows go into the worker's batch, because a write of its own could block or fail.
Status RocksIdempotency::build() {
  stop_pool_writes();
  const Result<std::string_view> former = read(keys_.head(), ReadTier::kAny);
  if (!former) return former.status();
  if (!former->empty()) {
    const DbSpan span = keys_.span();
    batch_->erase_range(span.begin, span.end, {}, {});
    has_pending_rows_ = true;
  }
  Result<BuiltIndex> built = build_index(
      state_, keys_, [this](std::string_view key, std::string_view row) { put(key, row); });
  if (!built) return built.status();
  head_ = std::move(built->head);
  memory_ = std::move(built->memory);
  has_changed_ = true;
  return Status::ok();
}

Status RocksIdempotency::load() {
  if (is_loaded_) return Status::ok();
  if (!head_) MR_RETURN_IF_ERROR(build());
  if (!memory_) {
    Result<TokenMemory> memory = read_token_memory(state_, keys_, *head_);
    if (!memory) return memory.status();
    memory_ = std::move(*memory);
  }
  // This is left to the pool, unless prefetch() has had no chance for a long time.
  if (head_->buffered_count / 2 >= buffered_max()) {
    Result<NewTokenTable> table =
        merge_token_table(state_, keys_, *head_, memory_->buffer, memory_->filter.bytes(),
                          [this](std::string_view key) { return read(key, ReadTier::kAny); });
    if (!table) return table.status();
    install(std::move(*table));
  }
  if (!knows_oldest_) MR_RETURN_IF_ERROR(load_oldest());
  is_loaded_ = true;
  return Status::ok();
}

Status RocksIdempotency::load_oldest() {
  knows_oldest_ = false;
  if (empty()) return Status::ok();
  const Result<IndexEntry> entry = entry_at(head_->begin, oldest_row_);
  if (!entry) return entry.status();
  oldest_ = *entry;
  knows_oldest_ = true;
  return Status::ok();
}

void RocksIdempotency::end_apply(LogIndex last_index) {
  applied_ = last_index;
  if (!head_) return;
  if (has_changed_) {
    head_->applied = last_index;
    buffer_.clear();
    encode_index_head(*head_, buffer_);
    put(keys_.head(), buffer_);
  } else {
    put(keys_.confirmation(), encode_index_number(last_index.value));
  }
  update_budget();
  if (last_index >= prefetched_through_) release_reads();
}

Result<std::optional<RememberedRequest>> RocksIdempotency::find(std::string_view token) {
  Result<EntryPlaces> places = find_places(hash_of_token(head_->hash_seed, token), ReadTier::kAny);
  if (!places) return places.status();
  std::ranges::sort(*places, std::greater<>());
  for (const EntryPlace place : *places) {
    const Result<IndexEntry> entry = entry_at(place, found_row_);
    if (!entry) return entry.status();
    if (entry->request.token() == token) return std::optional(entry->request);
  }
  return std::optional<RememberedRequest>();
}

Result<std::string_view> RocksIdempotency::find_inline(std::string_view row) {
  if (!head_->has_inline_responses()) return std::string_view();
  const uint32_t hash = hash_of_token(head_->hash_seed, token_of_row(row).value_or(""));
  Result<EntryPlaces> places = find_places(hash, ReadTier::kAny);
  if (!places) return places.status();
  // All pieces of a deletion have the same token, and a retry needs the newest one.
  std::ranges::sort(*places, std::greater<>());
  std::string entry_row;  // The result of find() must stay valid.
  for (const EntryPlace place : *places) {
    const Result<IndexEntry> entry = entry_at(place, entry_row);
    if (!entry) return entry.status();
    if (entry_row != row || entry->response.empty()) continue;
    if (!unpack_response(*entry, response_)) return damaged_index(state_.group);
    return std::string_view(response_);
  }
  return std::string_view();
}

Result<bool> RocksIdempotency::add_inline(const RememberedRequest& request,
                                          const Execution& execution) {
  if (!state_.engine.allows_inline_responses() ||
      spilled_bytes(totals()) >= inline_bytes_max(state_.group, totals()) ||
      !pack_response(request, execution, response_)) {
    return false;
  }
  MR_RETURN_IF_ERROR(append(request, response_));
  return true;
}

Status RocksIdempotency::append(const RememberedRequest& request, std::string_view response) {
  IndexHead& head = *head_;
  has_changed_ = true;
  const EntryPlace place = head.append(
      request, keys_, [this](std::string_view key, std::string_view row) { put(key, row); },
      response);
  memory_->buffer.add(hash_of_token(head.hash_seed, request.token()), place);
  return place == head.begin ? load_oldest() : Status::ok();
}

Status RocksIdempotency::drop_oldest() {
  MR_ASSERT(!empty());
  IndexHead& head = *head_;
  has_changed_ = true;
  const EntryPlace place = std::exchange(head.begin, place_after(head.begin, oldest_));
  head.totals.remove(oldest_.request);
  if (oldest_.request.has_large_answer()) erase(keys_.large(head.large_begin++));
  if (place >= head.table_end) {
    --head.buffered_count;
    memory_->buffer.drop(place);
  } else if (head.begin >= head.table_end) {
    erase_table_rows(0);
    memory_->filter = TokenFilter();
  }
  if (page_of(head.begin) != page_of(place)) {
    erase(keys_.page(page_of(place)));
    pages_.erase(page_of(place));
  }
  return load_oldest();
}

Result<EntryPlace> RocksIdempotency::oldest_large_place() {
  const Result<std::string_view> row = read(keys_.large(head_->large_begin), ReadTier::kAny);
  if (!row) return row.status();
  const std::optional<EntryPlace> place = decode_index_number(*row);
  if (!place) return damaged_index(state_.group);
  return *place;
}

Result<RememberedRequest> RocksIdempotency::oldest_large() {
  const Result<EntryPlace> place = oldest_large_place();
  if (!place) return place.status();
  const Result<IndexEntry> entry = entry_at(*place, large_row_);
  if (!entry) return entry.status();
  return entry->request;
}

Status RocksIdempotency::shrink_oldest_large(uint32_t answer_bytes) {
  const Result<EntryPlace> place = oldest_large_place();
  if (!place) return place.status();
  Result<IndexEntry> entry = entry_at(*place, large_row_);
  if (!entry) return entry.status();
  erase(keys_.large(head_->large_begin++));
  head_->totals.remove(entry->request);
  entry->request.answer_bytes = answer_bytes;
  head_->totals.add(entry->request);
  return replace(*place, *entry);
}

}  // namespace multiraft::kv
