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

/// The head of the group's index, if that describes the state at this position.
Result<std::optional<IndexHead>> read_index_head(rocksdb::DB& db, GroupId group,
                                                 const StatePosition& state);
/// False if the index certainly has no committed rows.
bool may_have_index(rocksdb::DB& db, IndexKeys& keys);
/// The error for an index that contradicts itself.
Status damaged_index(GroupId group);

/// Hashes the tokens that have no rows. The pages must be committed.
Result<TokenHashes> read_token_hashes(const RocksState& state, IndexKeys& keys,
                                      const IndexHead& head);

struct BuiltIndex {
  IndexHead head;
  TokenHashes hashes;
};
/// Builds an index from the committed rows of Space::kIdempotency. `put` gets all rows but the
/// head, and the former ones must be deleted before these are written.
Result<BuiltIndex> build_index(const RocksState& state, IndexKeys& keys, PutIndexRow put);

/// How much of its oldest pages a group reads at once and keeps in memory. It grows with the
/// hashes, so the node's budget limits it.
size_t read_ahead_bytes(const IndexHead& head);

/// Finds the pages whose requests some commands may forget. If it misses one, apply() reads it.
struct OldestPages {
  /// Moves `place` over its page. Returns true if the next page may be needed too.
  bool pass(std::string_view page);

  EntryPlace place = 0;
  WallTime now;
  bool keeps_recent = true;
  uint64_t displaced_max = 0;  ///< By the limit of the count.
  uint64_t passed = 0;
};

/// What has to be read before some commands with idempotency keys are applied.
struct IndexReads {
  bool empty() const { return !head && !builds && tokens.empty() && horizon.empty(); }

  TabletId tablet;
  size_t commands = 0;
  /// The group has no pending effects. Otherwise the index is left to apply().
  bool is_committed = false;
  bool builds = false;
  uint64_t build_number = 0;  ///< See RocksState::index_builds.
  bool loads_hashes = false;
  std::vector<std::string> tokens;
  OldestPages oldest;
  std::optional<IndexHead> head;  ///< Set if pages or hashes are needed.
  std::string horizon;            ///< A key of the database.
};

struct FetchedIndex {
  TabletId tablet;
  uint64_t build_number = 0;
  std::optional<IndexHead> built;
  std::optional<TokenHashes> hashes;
  std::vector<std::string> tokens_without_rows;
  std::map<uint64_t, std::string> pages;
};
/// Leaves out what fails, because apply() tries that again and reports the error. May return null.
std::shared_ptr<FetchedIndex> fetch_index(RocksState& state, IndexReads reads);

}  // namespace multiraft::kv
