#include "kv/rocks/rocks_idempotency.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "kv/rocks/rocks_rows.h"

namespace multiraft::kv {
namespace {

/// A worker looks at no more pages for one prefetch(), and leaves the others to the pool.
constexpr size_t kPagesOnWorkerMax = 256;

}  // namespace

RocksIdempotency::RocksIdempotency(RocksState& state, const StatePosition& position,
                                   std::optional<IndexHead> head)
    : state_(state),
      keys_(position.tablet, state.group),
      applied_(position.position.index),
      head_(std::move(head)) {
  if (head_ && head_->hashed_count == 0) hashes_.emplace();
  update_budget();
}

void RocksIdempotency::follow(TabletId tablet, LogIndex applied) {
  if (tablet == keys_.tablet() && applied == applied_) return;
  discard();
  keys_ = IndexKeys(tablet, state_.group);
  applied_ = applied;
}

// The stored head is no longer confirmed, so a restart does not use it either.
void RocksIdempotency::discard() {
  head_.reset();
  hashes_.reset();
  is_loaded_ = false;
  pages_.clear();
  release_reads();
  update_budget();
}

void RocksIdempotency::update_budget() {
  const uint64_t tokens = head_ ? head_->hashed_count : 0;
  state_.engine.idempotency_budget().change(std::exchange(charged_tokens_, tokens), tokens);
}

void RocksIdempotency::release_reads() {
  // clear() would keep the memory.
  if (tokens_without_rows_.capacity() > 0)
    absl::flat_hash_set<std::string>().swap(tokens_without_rows_);
  if (!std::exchange(has_new_pages_, false) || pages_.empty()) return;
  auto kept = pages_.begin();
  for (size_t bytes = 0; kept != pages_.end() && bytes < read_ahead_bytes(*head_); ++kept) {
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

// Ordinary tombstones would stay until the last level, and would fill the Bloom filters that every
// lookup needs.
void RocksIdempotency::erase_token_row(std::string_view token) {
  has_pending_rows_ = true;
  const std::string_view key = keys_.token(token);
  batch_->erase_single(key.substr(0, kTabletPrefixBytes), key.substr(kTabletPrefixBytes));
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

Result<std::optional<EntryPlace>> RocksIdempotency::find_token_row(std::string_view token,
                                                                   ReadTier tier) {
  const std::optional<EntryPlace> none;
  const absl::string_view sought(token.data(), token.size());
  if (!head_->has_token_rows() || tokens_without_rows_.contains(sought)) return none;
  const Result<std::string_view> row = read(keys_.token(token), tier);
  if (!row) return row.status();
  if (row->empty()) {
    tokens_without_rows_.emplace(token);
    return none;
  }
  const std::optional<EntryPlace> place = decode_index_number(*row);
  if (!place || *place >= head_->end()) return damaged_index(state_.group);
  // Single deletions do not guarantee that older versions of a row stay hidden.
  return *place >= head_->begin ? place : none;
}

// -- Reading in advance.

void RocksIdempotency::want_token(const CommandView& command, IndexReads& reads,
                                  AnswerBudget& answers) {
  ++reads.commands;
  reads.oldest.now = std::max(reads.oldest.now, command.time);
  if (!command.stamp || command.stamp->saves_memory) reads.oldest.keeps_recent = false;
  if (!head_ || !reads.is_committed) return answers.add_unknown();
  has_pending_rows_ = false;
  const std::string_view token = command.options.token;
  const Result<std::optional<EntryPlace>> row = find_token_row(token, ReadTier::kCached);
  if (!row) reads.tokens.emplace_back(token);
  reads.loads_hashes = !hashes_;
  if (!row || *row || !hashes_ || !hashes_->find(token).empty()) {
    answers.add_retry(totals().answer_bytes_bound());
  }
  if (empty()) return;
  const Result<std::string*> first = page(page_of(head_->begin), ReadTier::kCached);
  const auto entry =
      first ? decode_index_entry(**first, offset_of(head_->begin), nullptr) : std::nullopt;
  if (!entry || is_request_overdue(entry->request.time, command.time)) answers.add_overdue();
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
  bool needs_pool = reads.loads_hashes;
  for (size_t i = 0; !needs_pool && page_of(oldest.place) < head_->last_page_number; ++i) {
    const Result<std::string*> bytes = page(page_of(oldest.place), ReadTier::kCached);
    needs_pool = !bytes || i == kPagesOnWorkerMax;
    if (!needs_pool && !oldest.pass(**bytes)) break;
  }
  if (needs_pool) reads.head = head_;
}

// -- Applying.

void RocksIdempotency::begin_apply(PendingRows& batch, bool is_pending, FetchedIndex* fetched) {
  batch_ = &batch;
  has_pending_rows_ = is_pending;
  is_loaded_ = has_changed_ = false;
  if (fetched == nullptr || fetched->tablet != keys_.tablet() ||
      fetched->build_number != state_.index_builds) {
    return;
  }
  if (fetched->built) {
    discard();
    head_ = std::move(fetched->built);
    has_changed_ = true;
  }
  if (!head_) return;
  if (fetched->hashes) hashes_ = std::move(fetched->hashes);
  has_new_pages_ = true;
  pages_.merge(fetched->pages);
  tokens_without_rows_.insert(std::make_move_iterator(fetched->tokens_without_rows.begin()),
                              std::make_move_iterator(fetched->tokens_without_rows.end()));
}

/// The rows go into the worker's batch, because a write of its own could block or fail.
Status RocksIdempotency::build() {
  if (state_.index_builds++ > 0) {
    const MutexLock wait_for_write(state_.engine.index_build_mutex());
  }
  const Result<std::string_view> former = read(keys_.head(), ReadTier::kAny);
  if (!former) return former.status();
  if (!former->empty()) {
    const KeySpan span = keys_.span();
    batch_->erase_range(span.begin, span.end, {}, {});
    has_pending_rows_ = true;
  }
  Result<BuiltIndex> built = build_index(
      state_, keys_, [this](std::string_view key, std::string_view row) { put(key, row); });
  if (!built) return built.status();
  head_ = std::move(built->head);
  hashes_ = std::move(built->hashes);
  has_changed_ = true;
  return Status::ok();
}

Status RocksIdempotency::load() {
  if (is_loaded_) return Status::ok();
  if (!head_) MR_RETURN_IF_ERROR(build());
  if (!hashes_) {
    Result<TokenHashes> hashes = read_token_hashes(state_, keys_, *head_);
    if (!hashes) return hashes.status();
    hashes_ = std::move(*hashes);
  }
  MR_RETURN_IF_ERROR(load_oldest());
  is_loaded_ = true;
  return Status::ok();
}

Status RocksIdempotency::load_oldest() {
  if (empty()) return Status::ok();
  const Result<IndexEntry> entry = entry_at(head_->begin, oldest_row_);
  if (!entry) return entry.status();
  oldest_ = *entry;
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
    update_budget();
  } else {
    put(keys_.confirmation(), encode_index_number(last_index.value));
  }
  if (added_ > 0) {
    state_.engine.idempotency_budget().note_added(std::exchange(added_, 0),
                                                  std::exchange(added_row_bytes_, 0), added_at_);
  }
  if (last_index >= prefetched_through_) release_reads();
}

Result<std::optional<RememberedRequest>> RocksIdempotency::find(std::string_view token) {
  const Result<std::optional<EntryPlace>> row = find_token_row(token, ReadTier::kAny);
  if (!row) return row.status();
  TokenHashes::Places places = hashes_->find(token);
  if (*row) places.push_back(**row);
  std::ranges::sort(places, std::greater<>());
  for (const EntryPlace place : places) {
    const Result<IndexEntry> entry = entry_at(place, found_row_);
    if (!entry) return entry.status();
    if (entry->request.token() == token) return std::optional(entry->request);
    if (place == *row) return damaged_index(state_.group);
  }
  return std::optional<RememberedRequest>();
}

Status RocksIdempotency::add(const RememberedRequest& request) {
  IndexHead& head = *head_;
  has_changed_ = true;
  ++added_;
  added_row_bytes_ += request.row.size();
  added_at_ = request.time;
  // The hashed requests must follow each other, so that a restart reads no other pages for them.
  const IdempotencyBudget& budget = state_.engine.idempotency_budget();
  const bool is_hashed = head.hashed_count == 0
                             ? budget.has_ample_room(1)
                             : head.hashed_end == head.end() && budget.has_room();
  if (!is_hashed) return add_with_token_row(request);
  const EntryPlace place =
      head.append(request, /*is_superseded=*/false, keys_,
                  [this](std::string_view key, std::string_view row) { put(key, row); });
  if (head.hashed_count++ == 0) head.hashed_begin = place;
  head.hashed_end = head.end();
  hashes_->add(request.token(), place);
  return place == head.begin ? load_oldest() : Status::ok();
}

Status RocksIdempotency::add_with_token_row(const RememberedRequest& request) {
  const std::string_view token = request.token();
  const Result<std::optional<EntryPlace>> older = find_token_row(token, ReadTier::kAny);
  if (!older) return older.status();
  if (*older) {
    // The older request is forgotten first, and must not take the row with it.
    Result<IndexEntry> entry = entry_at(**older, found_row_);
    if (!entry) return entry.status();
    entry->is_superseded = true;
    MR_RETURN_IF_ERROR(replace(**older, *entry));
    erase_token_row(token);
  }
  const EntryPlace place =
      head_->append(request, /*is_superseded=*/false, keys_,
                    [this](std::string_view key, std::string_view row) { put(key, row); });
  put(keys_.token(token), encode_index_number(place));
  tokens_without_rows_.erase(absl::string_view(token.data(), token.size()));
  return place == head_->begin ? load_oldest() : Status::ok();
}

Status RocksIdempotency::drop_oldest() {
  MR_ASSERT(!empty());
  IndexHead& head = *head_;
  has_changed_ = true;
  const EntryPlace place = std::exchange(head.begin, place_after(head.begin, oldest_));
  head.totals.remove(oldest_.request);
  if (oldest_.request.has_large_answer()) erase(keys_.large(head.large_begin++));
  if (head.is_hashed(place)) {
    --head.hashed_count;
    hashes_->drop(place);
  } else if (!oldest_.is_superseded) {
    erase_token_row(oldest_.request.token());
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
