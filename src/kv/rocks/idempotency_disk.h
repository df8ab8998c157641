#pragma once
// The work on an index of idempotency keys (rocks_idempotency.h) that waits for the disk. Any
// thread may do it while nothing is applied to the group.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/rocks/idempotency_rows.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/token_hashes.h"

namespace multiraft::kv {

/// The head of the group's index, if that describes the state at this position. kCorruption if it
/// does not, and inline responses would be lost. `snapshot` may be null.
Result<std::optional<IndexHead>> read_index_head(rocksdb::DB& db, GroupId group,
                                                 const StatePosition& state,
                                                 const rocksdb::Snapshot* snapshot = nullptr);
/// Reads the head, all pages and the table of the group's index, if it has one.
Status verify_index(rocksdb::DB& db, GroupId group, const StatePosition& state);
/// False if the index certainly has no committed rows.
bool may_have_index(rocksdb::DB& db, IndexKeys& keys);
/// The error for an index that contradicts itself.
Status damaged_index(GroupId group);

/// Reads consecutive pages. Both bounds lie at live pages, so it steps over no deleted ones.
class PageReader {
 public:
  PageReader(rocksdb::DB& db, GroupId group, IndexKeys& keys, const IndexHead& head,
             const rocksdb::Snapshot* snapshot = nullptr);
  PageReader(const PageReader&) = delete;
  PageReader& operator=(const PageReader&) = delete;

  /// See ReadIndexPage.
  Result<std::string_view> read(uint64_t number);

 private:
  const GroupId group_;
  IndexKeys& keys_;
  const IndexHead& head_;
  const std::string end_;
  const rocksdb::Slice upper_bound_ = to_slice(end_);
  std::unique_ptr<rocksdb::Iterator> it_;
};

/// Passes on the entries from one place up to another, each with its place.
Status for_each_entry(GroupId group, EntryPlace place, EntryPlace end, ReadIndexPage read,
                      absl::FunctionRef<Status(const IndexEntry&, EntryPlace)> take);

/// What a group keeps in memory to find its tokens.
struct TokenMemory {
  TokenHashes buffer;
  TokenFilter filter;  ///< For the table.
};
/// Reads it after a restart. The index must be committed.
Result<TokenMemory> read_token_memory(const RocksState& state, IndexKeys& keys,
                                      const IndexHead& head);

struct NewTokenTable {
  std::vector<std::string> rows;
  TokenFilter filter;
};
/// The result is valid until the next call, and empty if there is no such row.
using ReadIndexRow = absl::FunctionRef<Result<std::string_view>(std::string_view key)>;
/// Merges the buffer with what the head still remembers of its table. It writes nothing.
Result<NewTokenTable> merge_token_table(const RocksState& state, IndexKeys& keys,
                                        const IndexHead& head, const TokenHashes& buffer,
                                        size_t former_filter_bytes, ReadIndexRow read);

struct BuiltIndex {
  IndexHead head;
  TokenMemory memory;
};
/// Builds an index from the committed rows of Space::kIdempotency. `put` gets all rows but the
/// head, and the former ones must be deleted before these are written.
Result<BuiltIndex> build_index(const RocksState& state, IndexKeys& keys, PutIndexRow put);

/// How much of its oldest pages a group reads at once and keeps in memory. It grows with the
/// buffer, so the node's budget limits it.
size_t read_ahead_bytes(const RocksState& state, const IndexHead& head);

/// Finds the pages whose requests some commands may forget. If it misses one, apply() reads it.
struct OldestPages {
  /// Moves `place` over its page. Returns true if the next page may be needed too.
  bool pass(std::string_view page);

  EntryPlace place = 0;
  WallTime now;
  bool keeps_recent = true;
  bool keeps_long = true;
  uint64_t displaced_max = 0;  ///< By the limit of the count.
  uint64_t long_surplus = 0;   ///< So many may go although the commands keep requests long.
  uint64_t passed = 0;
};

/// What has to be read before some commands with idempotency keys are applied.
struct IndexReads {
  bool empty() const { return !head && !builds && horizon.empty(); }

  TabletId tablet;
  size_t commands = 0;
  /// The group has no pending effects. Otherwise the index is left to apply().
  bool is_committed = false;
  bool builds = false;
  uint64_t build_number = 0;  ///< See RocksState::index_builds.
  bool loads_memory = false;
  bool merges_table = false;
  /// For the merge, unless the memory is loaded first.
  TokenHashes buffer;
  size_t filter_bytes = 0;
  std::vector<uint32_t> hashes;  ///< To be looked up in the table.
  bool reads_pages = false;
  OldestPages oldest;
  std::optional<IndexHead> head;  ///< Set if anything of the index is needed.
  std::optional<EntryPlace> spills_from;
  std::string horizon;  ///< A key of the database.
};

struct FetchedIndex {
  TabletId tablet;
  uint64_t build_number = 0;
  std::optional<IndexHead> built;
  std::optional<TokenMemory> memory;
  std::optional<NewTokenTable> table;
  std::vector<uint32_t> absent_hashes;  ///< They are not in the head's table.
  std::map<uint64_t, std::string> pages;
  EntryPlace spilled_end = 0;  ///< The inline responses before this place have their rows.
};
/// Leaves out what fails, because apply() tries that again and reports the error. May return null.
std::shared_ptr<FetchedIndex> fetch_index(RocksState& state, IndexReads reads);

}  // namespace multiraft::kv
