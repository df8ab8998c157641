#include "kv/rocks/idempotency_disk.h"

#include <rocksdb/iterator.h>

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

#include "base/progress.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_rows.h"

namespace multiraft::kv {
namespace {

/// The workers' commits wait behind each write of an index that is built.
constexpr size_t kIndexWriteBytes = 64 * limits::kKiB;

/// Empty if there is no such row.
Result<std::string> read_index_row(rocksdb::DB& db, GroupId group, std::string_view key) {
  Progress::note();
  rocksdb::PinnableSlice found;
  const rocksdb::Status read = get_row(db, rocksdb::ReadOptions(), to_slice(key), found);
  if (read.IsNotFound()) return std::string();
  MR_RETURN_IF_ERROR(read_status(read, group));
  return found.ToString();
}

/// Reads consecutive pages. Both bounds lie at live pages, so it steps over no deleted ones.
class PageReader {
 public:
  PageReader(const RocksState& state, IndexKeys& keys, const IndexHead& head)
      : group_(state.group), keys_(keys), head_(head), end_(keys.page(head.last_page_number)) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.iterate_upper_bound = &upper_bound_;
    it_.reset(state.engine.db().NewIterator(options));
  }
  PageReader(const PageReader&) = delete;
  PageReader& operator=(const PageReader&) = delete;

  /// The result is valid until the next call, which must ask for the following page.
  Result<std::string_view> read(uint64_t number) {
    Progress::note();
    if (number == head_.last_page_number) return std::string_view(head_.last_page);
    const std::string_view key = keys_.page(number);
    it_->Valid() ? it_->Next() : it_->Seek(to_slice(key));
    MR_RETURN_IF_ERROR(read_status(it_->status(), group_));
    if (!it_->Valid() || to_view(it_->key()) != key) return damaged_index(group_);
    return to_view(it_->value());
  }

 private:
  const GroupId group_;
  IndexKeys& keys_;
  const IndexHead& head_;
  const std::string end_;
  const rocksdb::Slice upper_bound_ = to_slice(end_);
  std::unique_ptr<rocksdb::Iterator> it_;
};

/// Appends the requests, and gives each token a row.
void append_with_token_rows(std::span<const RememberedRequest> requests, IndexHead& head,
                            IndexKeys& keys, PutIndexRow put) {
  std::vector<size_t> by_token(requests.size());
  std::iota(by_token.begin(), by_token.end(), size_t{0});
  std::ranges::sort(by_token, {}, [&](size_t i) { return std::tuple(requests[i].token(), i); });
  std::vector<bool> is_superseded(requests.size());
  for (size_t i = 1; i < by_token.size(); ++i) {
    const size_t older = by_token[i - 1];
    is_superseded[older] = requests[older].token() == requests[by_token[i]].token();
  }
  std::vector<EntryPlace> places(requests.size());
  for (size_t i = 0; i < requests.size(); ++i) {
    places[i] = head.append(requests[i], is_superseded[i], keys, put);
  }
  for (const size_t i : by_token) {
    if (!is_superseded[i]) put(keys.token(requests[i].token()), encode_index_number(places[i]));
  }
}

/// Writes beside the workers' batches. A crash keeps a prefix of the database's writes, so the
/// head, which a worker writes later, is never there without these rows.
Status write_index_part(RocksState& state, const IndexReads& reads, rocksdb::WriteBatch& batch) {
  Progress::note();
  const MutexLock install(state.install_mutex);
  const MutexLock build(state.engine.index_build_mutex());
  if (state.closed || state.tablet.load() != reads.tablet ||
      state.index_builds != reads.build_number) {
    return {StatusCode::kUnavailable, "the index of idempotency keys is no longer needed"};
  }
  const rocksdb::Status written = state.engine.db().Write(unlogged(/*no_slowdown=*/false), &batch);
  batch.Clear();
  return from_rocks(written, "write an index of idempotency keys");
}

Result<BuiltIndex> build_and_write_index(RocksState& state, IndexKeys& keys,
                                         const IndexReads& reads) {
  rocksdb::WriteBatch batch;
  Status status;
  if (may_have_index(state.engine.db(), keys)) {
    const KeySpan former = keys.span();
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

void read_oldest_pages(const RocksState& state, IndexKeys& keys, const IndexHead& head,
                       OldestPages oldest, std::map<uint64_t, std::string>& pages) {
  PageReader reader(state, keys, head);
  size_t ahead_bytes = 0;
  for (uint64_t number = page_of(oldest.place);
       number < head.last_page_number && ahead_bytes < read_ahead_bytes(head); ++number) {
    const Result<std::string_view> page = reader.read(number);
    if (!page) return;
    if (ahead_bytes > 0 || !oldest.pass(*page)) ahead_bytes += page->size();
    pages.emplace(number, *page);
  }
}

}  // namespace

Status damaged_index(GroupId group) {
  return {StatusCode::kCorruption,
          "the index of the idempotency keys of group " + to_string(group) +
              " is damaged: check this node with multiraft-log verify, and use another member's "
              "copy"};
}

Result<std::optional<IndexHead>> read_index_head(rocksdb::DB& db, GroupId group,
                                                 const StatePosition& state) {
  IndexKeys keys(state.tablet, group);
  const Result<std::string> row = read_index_row(db, group, keys.head());
  if (!row) return row.status();
  std::optional<IndexHead> head = decode_index_head(*row);
  if (!head || head->applied == state.position.index) return head;
  const Result<std::string> confirmation = read_index_row(db, group, keys.confirmation());
  if (!confirmation) return confirmation.status();
  if (decode_index_number(*confirmation) != state.position.index.value) head.reset();
  return head;
}

bool may_have_index(rocksdb::DB& db, IndexKeys& keys) {
  rocksdb::PinnableSlice found;
  return !get_row(db, rocksdb::ReadOptions(), to_slice(keys.head()), found).IsNotFound();
}

Result<TokenHashes> read_token_hashes(const RocksState& state, IndexKeys& keys,
                                      const IndexHead& head) {
  TokenHashes hashes(head.hashed_count);
  EntryPlace place = std::max(head.begin, head.hashed_begin);
  PageReader reader(state, keys, head);
  std::string row;
  while (place < head.hashed_end) {
    const uint64_t number = page_of(place);
    const Result<std::string_view> page = reader.read(number);
    if (!page) return page.status();
    while (place < head.hashed_end && page_of(place) == number) {
      const std::optional<IndexEntry> entry = decode_index_entry(*page, offset_of(place), &row);
      if (!entry) return damaged_index(state.group);
      hashes.add(entry->request.token(), place);
      place = place_after(place, *entry);
    }
  }
  return hashes;
}

Result<BuiltIndex> build_index(const RocksState& state, IndexKeys& keys, PutIndexRow put) {
  IdempotencyLoader loader;
  MR_RETURN_IF_ERROR(for_each_row(state, Space::kIdempotency,
                                  [&](const Record& record) { return loader.add(record); }));
  const std::span<const RememberedRequest> requests = loader.sort();
  IndexHead head;
  head.totals.merged_at = loader.merged_at();
  if (!state.engine.idempotency_budget().has_ample_room(requests.size())) {
    append_with_token_rows(requests, head, keys, put);
    return BuiltIndex{std::move(head), TokenHashes()};
  }
  TokenHashes hashes(requests.size());
  for (const RememberedRequest& request : requests) {
    hashes.add(request.token(), head.append(request, /*is_superseded=*/false, keys, put));
  }
  head.hashed_count = requests.size();
  head.hashed_end = head.end();
  return BuiltIndex{std::move(head), std::move(hashes)};
}

size_t read_ahead_bytes(const IndexHead& head) {
  return std::clamp<size_t>(head.hashed_count, 3 * limits::kKiB, 64 * limits::kKiB);
}

bool OldestPages::pass(std::string_view page) {
  for (const uint64_t number = page_of(place); page_of(place) == number;) {
    const std::optional<IndexEntry> entry = decode_index_entry(page, offset_of(place), nullptr);
    if (!entry) return false;
    const WallTime time = entry->request.time;
    const bool is_displaced =
        passed < displaced_max && !(keeps_recent && is_request_recent(time, now));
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
    fetched->hashes = std::move(built->hashes);
  } else if (reads.loads_hashes) {
    Result<TokenHashes> hashes = read_token_hashes(state, keys, *reads.head);
    if (hashes) fetched->hashes = std::move(*hashes);
  }
  for (std::string& token : reads.tokens) {
    const Result<std::string> row = read_index_row(db, state.group, keys.token(token));
    if (row && row->empty()) fetched->tokens_without_rows.push_back(std::move(token));
  }
  if (reads.head) read_oldest_pages(state, keys, *reads.head, reads.oldest, fetched->pages);
  if (!reads.horizon.empty()) (void)read_index_row(db, state.group, reads.horizon);
  return fetched;
}

}  // namespace multiraft::kv
