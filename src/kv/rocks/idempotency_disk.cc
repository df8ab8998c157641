#include "kv/rocks/idempotency_disk.h"

#include <absl/hash/hash.h>
#include <rocksdb/iterator.h>

#include <algorithm>
#include <utility>

#include "base/progress.h"
#include "kv/rocks/inline_responses.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_rows.h"

namespace multiraft::kv {
namespace {

/// The workers' commits wait behind each write of an index that is built.
constexpr size_t kIndexWriteBytes = 64 * limits::kKiB;

/// Empty if there is no such row.
Result<std::string> read_index_row(rocksdb::DB& db, GroupId group, std::string_view key,
                                   const rocksdb::Snapshot* snapshot = nullptr) {
  Progress::note();
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  rocksdb::PinnableSlice found;
  const rocksdb::Status read = get_row(db, options, to_slice(key), found);
  if (read.IsNotFound()) return std::string();
  MR_RETURN_IF_ERROR(read_status(read, group));
  return found.ToString();
}

/// A ReadIndexRow for committed rows.
class CommittedIndexRows {
 public:
  CommittedIndexRows(const RocksState& state, bool fills_cache) : state_(state) {
    options_.fill_cache = fills_cache;
  }

  Result<std::string_view> operator()(std::string_view key) const {
    Progress::note();
    return find_committed(state_, key, {}, options_, found_);
  }

 private:
  const RocksState& state_;
  rocksdb::ReadOptions options_;
  mutable rocksdb::PinnableSlice found_;
};

/// The hashes in the table whose requests are still remembered, in their order.
Result<std::vector<HashedPlace>> read_token_table(GroupId group, IndexKeys& keys,
                                                  const IndexHead& head, ReadIndexRow read) {
  std::vector<HashedPlace> hashes;
  hashes.reserve(head.totals.all.count);
  for (uint64_t number = 0; number < head.table_rows; ++number) {
    const Result<std::string_view> bytes = read(keys.table(number));
    if (!bytes) return bytes.status();
    const std::optional<TokenTableRow> row = TokenTableRow::decode(*bytes, head);
    if (!row) return damaged_index(group);
    row->append_to(hashes);
  }
  // A request whose hash is missing would be executed again.
  if (hashes.size() + head.buffered_count != head.totals.all.count) return damaged_index(group);
  return hashes;
}

TokenFilter make_token_filter(const RocksState& state, std::span<const HashedPlace> hashes,
                              size_t former_bytes) {
  return {hashes, state.engine.idempotency_budget().filter_bytes_max(hashes.size(), former_bytes)};
}

/// Writes beside the workers' batches. A crash keeps a prefix of the database's writes, so the
/// head, which a worker writes later, is never there without these rows.
Status write_index_part(RocksState& state, const IndexReads& reads, rocksdb::WriteBatch& batch) {
  Progress::note();
  const MutexLock install(state.install_mutex);
  return state.engine.index_writes().run(state.group, [&]() -> Status {
    if (state.closed || state.tablet.load() != reads.tablet ||
        state.index_builds != reads.build_number) {
      return {StatusCode::kUnavailable, "the index of idempotency keys is no longer needed"};
    }
    const rocksdb::Status written =
        state.engine.db().Write(unlogged(/*no_slowdown=*/false), &batch);
    batch.Clear();
    return from_rocks(written, "write an index of idempotency keys");
  });
}

Result<BuiltIndex> build_and_write_index(RocksState& state, IndexKeys& keys,
                                         const IndexReads& reads) {
  rocksdb::WriteBatch batch;
  Status status;
  if (may_have_index(state.engine.db(), keys)) {
    const DbSpan former = keys.span();
    status = from_rocks(batch.DeleteRange(former.begin, former.end), "buffer an index");
  }
  const std::string head(keys.head());
  bool has_head = false;
  const auto put = [&](std::string_view key, std::string_view contents) {
    if (!status) return;
    rocksdb::Status buffered;
    if (!std::exchange(has_head, true)) buffered = batch.Put(head, to_slice(kUnfinishedIndex));
    if (buffered.ok()) buffered = batch.Put(to_slice(key), to_slice(contents));
    status = from_rocks(buffered, "buffer an index");
    if (status && batch.GetDataSize() >= kIndexWriteBytes) {
      status = write_index_part(state, reads, batch);
    }
  };
  Result<BuiltIndex> built = build_index(state, keys, put);
  MR_RETURN_IF_ERROR(status);
  if (built && batch.Count() > 0) MR_RETURN_IF_ERROR(write_index_part(state, reads, batch));
  return built;
}

/// The rows equal the inline responses, so the group's state is the same after any part of this.
Status write_inline_rows(RocksState& state, IndexKeys& keys, const IndexReads& reads) {
  const Result<StatePosition> layout =
      state.engine.read_position(state.position_key, rocksdb::ReadOptions());
  if (!layout) return layout.status();
  PageReader reader(state.engine.db(), state.group, keys, *reads.head);
  rocksdb::WriteBatch batch;
  const auto write = [&](std::string_view row, std::string_view stored) {
    const TabletId tablet = tablet_of_row(*layout, Space::kIdempotency, row);
    const DataKey key(TabletPrefix(tablet, Space::kIdempotency).view(), row);
    MR_RETURN_IF_ERROR(from_rocks(batch.Put(key.slice(), to_slice(stored)), "buffer a response"));
    if (batch.GetDataSize() < kIndexWriteBytes) return Status::ok();
    return write_index_part(state, reads, batch);
  };
  MR_RETURN_IF_ERROR(for_each_inline_row(
      state.group, *reads.spills_from, reads.head->inline_end,
      [&](uint64_t page) { return reader.read(page); }, write));
  return write_index_part(state, reads, batch);
}

void read_oldest_pages(const RocksState& state, IndexKeys& keys, const IndexHead& head,
                       OldestPages oldest, std::map<uint64_t, std::string>& pages) {
  PageReader reader(state.engine.db(), state.group, keys, head);
  const size_t ahead_bytes_max = read_ahead_bytes(state, head);
  size_t ahead_bytes = 0;
  for (uint64_t number = page_of(oldest.place);
       number < head.last_page_number && ahead_bytes < ahead_bytes_max; ++number) {
    const Result<std::string_view> page = reader.read(number);
    if (!page) return;
    if (ahead_bytes > 0 || !oldest.pass(*page)) ahead_bytes += page->size();
    pages.emplace(number, *page);
  }
}

std::vector<uint32_t> find_absent_hashes(const RocksState& state, IndexKeys& keys,
                                         const IndexHead& head, std::vector<uint32_t> hashes) {
  const CommittedIndexRows read(state, /*fills_cache=*/true);
  std::erase_if(hashes, [&](uint32_t hash) {
    const Result<std::string_view> bytes = read(keys.table(table_row_of(hash, head.table_rows)));
    const auto row = bytes ? TokenTableRow::decode(*bytes, head) : std::nullopt;
    return !row || !row->find(hash).empty();
  });
  return hashes;
}

}  // namespace

Status damaged_index(GroupId group) {
  return {StatusCode::kCorruption, "the index of the idempotency keys of group " +
                                       to_string(group) +
                                       " is damaged: if the group has other members, rebuild this "
                                       "node from them with multiraft-log repair -from_peers"};
}

Result<std::optional<IndexHead>> read_index_head(rocksdb::DB& db, GroupId group,
                                                 const StatePosition& state,
                                                 const rocksdb::Snapshot* snapshot) {
  IndexKeys keys(state.tablet, group);
  const Result<std::string> row = read_index_row(db, group, keys.head(), snapshot);
  if (!row) return row.status();
  std::optional<IndexHead> head = decode_index_head(*row);
  if (!head && may_have_inline_responses(*row)) return damaged_index(group);
  if (!head || head->applied == state.position.index) return head;
  const Result<std::string> confirmation = read_index_row(db, group, keys.confirmation(), snapshot);
  if (!confirmation) return confirmation.status();
  if (decode_index_number(*confirmation) != state.position.index.value) {
    if (head->has_inline_responses()) return damaged_index(group);
    head.reset();
  }
  return head;
}

PageReader::PageReader(rocksdb::DB& db, GroupId group, IndexKeys& keys, const IndexHead& head,
                       const rocksdb::Snapshot* snapshot)
    : group_(group), keys_(keys), head_(head), end_(keys.page(head.last_page_number)) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.fill_cache = false;
  options.iterate_upper_bound = &upper_bound_;
  it_.reset(db.NewIterator(options));
}

Result<std::string_view> PageReader::read(uint64_t number) {
  Progress::note();
  if (number == head_.last_page_number) return std::string_view(head_.last_page);
  const std::string_view key = keys_.page(number);
  it_->Valid() ? it_->Next() : it_->Seek(to_slice(key));
  MR_RETURN_IF_ERROR(read_status(it_->status(), group_));
  if (!it_->Valid() || to_view(it_->key()) != key) return damaged_index(group_);
  return to_view(it_->value());
}

Status for_each_entry(GroupId group, EntryPlace place, EntryPlace end, ReadIndexPage read,
                      absl::FunctionRef<Status(const IndexEntry&, EntryPlace)> take) {
  std::string row;
  while (place < end) {
    const uint64_t number = page_of(place);
    const Result<std::string_view> page = read(number);
    if (!page) return page.status();
    while (place < end && page_of(place) == number) {
      const std::optional<IndexEntry> entry = decode_index_entry(*page, offset_of(place), &row);
      if (!entry) return damaged_index(group);
      MR_RETURN_IF_ERROR(take(*entry, place));
      place = place_after(place, *entry);
    }
  }
  return Status::ok();
}

Status verify_index(rocksdb::DB& db, GroupId group, const StatePosition& state) {
  const Result<std::optional<IndexHead>> stored = read_index_head(db, group, state);
  if (!stored || !*stored) return stored.status();
  const IndexHead& head = **stored;
  IndexKeys keys(state.tablet, group);
  PageReader pages(db, group, keys, head);
  MR_RETURN_IF_ERROR(for_each_inline_row(
      group, head.begin, head.end(), [&](uint64_t page) { return pages.read(page); },
      [](std::string_view /*row*/, std::string_view /*contents*/) { return Status::ok(); }));
  Result<std::string> row = std::string();
  const auto read = [&](std::string_view key) -> Result<std::string_view> {
    row = read_index_row(db, group, key);
    if (!row) return row.status();
    return std::string_view(*row);
  };
  return read_token_table(group, keys, head, read).status();
}

bool may_have_index(rocksdb::DB& db, IndexKeys& keys) {
  rocksdb::PinnableSlice found;
  return !get_row(db, rocksdb::ReadOptions(), to_slice(keys.head()), found).IsNotFound();
}

Result<TokenMemory> read_token_memory(const RocksState& state, IndexKeys& keys,
                                      const IndexHead& head) {
  const Result<std::vector<HashedPlace>> table =
      read_token_table(state.group, keys, head, CommittedIndexRows(state, /*fills_cache=*/false));
  if (!table) return table.status();
  TokenMemory memory{TokenHashes(head.buffered_count), make_token_filter(state, *table, 0)};
  PageReader reader(state.engine.db(), state.group, keys, head);
  MR_RETURN_IF_ERROR(for_each_entry(
      state.group, std::max(head.begin, head.table_end), head.end(),
      [&](uint64_t page) { return reader.read(page); },
      [&](const IndexEntry& entry, EntryPlace place) {
        memory.buffer.add(hash_of_token(head.hash_seed, entry.request.token()), place);
        return Status::ok();
      }));
  return memory;
}

Result<NewTokenTable> merge_token_table(const RocksState& state, IndexKeys& keys,
                                        const IndexHead& head, const TokenHashes& buffer,
                                        size_t former_filter_bytes, ReadIndexRow read) {
  Result<std::vector<HashedPlace>> hashes = read_token_table(state.group, keys, head, read);
  if (!hashes) return hashes.status();
  const auto stored = static_cast<std::ptrdiff_t>(hashes->size());
  buffer.append_to(*hashes);
  const auto by_hash = [](HashedPlace a, HashedPlace b) { return a.hash < b.hash; };
  std::sort(hashes->begin() + stored, hashes->end(), by_hash);
  std::inplace_merge(hashes->begin(), hashes->begin() + stored, hashes->end(), by_hash);
  return NewTokenTable{encode_token_table(*hashes, head.end()),
                       make_token_filter(state, *hashes, former_filter_bytes)};
}

Result<BuiltIndex> build_index(const RocksState& state, IndexKeys& keys, PutIndexRow put) {
  IdempotencyLoader loader;
  MR_RETURN_IF_ERROR(for_each_row(state, Space::kIdempotency,
                                  [&](const Record& record) { return loader.add(record); }));
  const std::span<const RememberedRequest> requests = loader.sort();
  IndexHead head;
  head.totals.merged_at = loader.merged_at();
  // This differs between processes, and clients cannot know it. No result depends on it.
  head.hash_seed = static_cast<uint32_t>(absl::HashOf(state.group.value));
  TokenHashes buffer(requests.size());
  for (const RememberedRequest& request : requests) {
    buffer.add(hash_of_token(head.hash_seed, request.token()), head.append(request, keys, put));
  }
  if (requests.size() < state.engine.idempotency_budget().buffered_max(requests.size())) {
    return BuiltIndex{std::move(head), {std::move(buffer), {}}};
  }
  Result<NewTokenTable> table = merge_token_table(state, keys, head, buffer, 0,
                                                  CommittedIndexRows(state, /*fills_cache=*/false));
  if (!table) return table.status();
  for (uint64_t i = 0; i < table->rows.size(); ++i) put(keys.table(i), table->rows[i]);
  head.set_table(table->rows.size());
  return BuiltIndex{std::move(head), {TokenHashes(), std::move(table->filter)}};
}

Result<OldestRequest> RocksState::oldest_request() const {
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  if (view.at().absorbed) return OldestRequest();
  const rocksdb::Snapshot* const snapshot = view.options(ReadTier::kAny).snapshot;
  const Result<std::optional<IndexHead>> stored =
      read_index_head(engine.db(), group, view.at(), snapshot);
  if (!stored) return stored.status();
  if (!*stored) {
    IdempotencyLoader loader;
    MR_RETURN_IF_ERROR(for_each_row(*this, Space::kIdempotency,
                                    [&](const Record& record) { return loader.add(record); }));
    return loader.oldest();
  }
  const IndexHead& head = **stored;
  if (head.totals.all.count == 0) return OldestRequest();
  IndexKeys keys(view.at().tablet, group);
  PageReader pages(engine.db(), group, keys, head, snapshot);
  const Result<std::string_view> page = pages.read(page_of(head.begin));
  if (!page) return page.status();
  const std::optional<IndexEntry> entry = decode_index_entry(*page, offset_of(head.begin), nullptr);
  if (!entry) return damaged_index(group);
  return OldestRequest{entry->request.time, head.totals.surplus() > 0};
}

size_t read_ahead_bytes(const RocksState& state, const IndexHead& head) {
  const uint64_t buffered = state.engine.idempotency_budget().buffered_max(head.totals.all.count);
  return std::clamp<size_t>(4 * buffered, 3 * limits::kKiB, 64 * limits::kKiB);
}

bool OldestPages::pass(std::string_view page) {
  for (const uint64_t number = page_of(place); page_of(place) == number;) {
    const std::optional<IndexEntry> entry = decode_index_entry(page, offset_of(place), nullptr);
    if (!entry) return false;
    const WallTime time = entry->request.time;
    const bool is_spared = (keeps_recent && is_request_recent(time, now)) ||
                           (keeps_long && passed >= long_surplus && is_request_young(time, now));
    const bool is_displaced = passed < displaced_max && !is_spared;
    const bool is_overdue = passed < limits::kIdempotencyKeysMax && is_request_overdue(time, now);
    if (!is_displaced && !is_overdue) return false;
    ++passed;
    place = place_after(place, *entry);
  }
  return true;
}

std::shared_ptr<FetchedIndex> fetch_index(RocksState& state, IndexReads reads) {
  rocksdb::DB& db = state.engine.db();
  IndexKeys keys(reads.tablet, state.group);
  auto fetched = std::make_shared<FetchedIndex>();
  fetched->tablet = reads.tablet;
  fetched->build_number = reads.build_number;
  if (reads.builds) {
    Result<BuiltIndex> built = build_and_write_index(state, keys, reads);
    if (!built) return nullptr;
    fetched->built = reads.head = std::move(built->head);
    fetched->memory = std::move(built->memory);
  } else if (reads.loads_memory) {
    Result<TokenMemory> memory = read_token_memory(state, keys, *reads.head);
    if (!memory) return nullptr;
    fetched->memory = std::move(*memory);
  }
  if (reads.merges_table) {
    Result<NewTokenTable> table = merge_token_table(
        state, keys, *reads.head, fetched->memory ? fetched->memory->buffer : reads.buffer,
        reads.filter_bytes, CommittedIndexRows(state, /*fills_cache=*/false));
    if (table) fetched->table = std::move(*table);
  }
  // A new table is in the worker's batch or in the memtable when the commands look their tokens up.
  if (!fetched->table && !reads.hashes.empty()) {
    fetched->absent_hashes = find_absent_hashes(state, keys, *reads.head, std::move(reads.hashes));
  }
  if (reads.builds || reads.reads_pages) {
    read_oldest_pages(state, keys, *reads.head, reads.oldest, fetched->pages);
  }
  if (reads.spills_from && write_inline_rows(state, keys, reads)) {
    fetched->spilled_end = reads.head->inline_end;
  }
  if (!reads.horizon.empty()) (void)read_index_row(db, state.group, reads.horizon);
  return fetched;
}

}  // namespace multiraft::kv
