#pragma once
// Looks at how the RocksDB engine stores idempotency keys.

#include <rocksdb/iterator.h>

#include <map>
#include <memory>
#include <string>

#include "base/range_groups.h"
#include "base/task.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv::testing {

inline rocksdb::DB& db_of(KvEngine& engine) { return static_cast<RocksEngine&>(engine).db(); }

/// The rows that the database really has in this space, for all groups.
inline std::map<std::string, std::string> rows_in_space(KvEngine& engine, uint8_t space) {
  std::map<std::string, std::string> rows;
  const std::unique_ptr<rocksdb::Iterator> it(db_of(engine).NewIterator(rocksdb::ReadOptions()));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const std::string_view key = to_view(it->key());
    if (tablet_of(key) && key[kTabletPrefixBytes - 1] == static_cast<char>(space)) {
      rows.emplace(key, to_view(it->value()));
    }
  }
  return rows;
}

inline std::map<std::string, std::string> index_rows(KvEngine& engine) {
  return rows_in_space(engine, kIndexSpace);
}

/// What the pool does before a split; null if no response is inline.
inline Task spill_task(KvStateMachine& machine) {
  const RangeDescriptor range = machine.reader()->descriptor();
  const Offspring child{GroupId(kFirstRangeGroup.value + 1), {ReplicaId::make(NodeId(1), 7)}, {}};
  const SharedBytes split = encode_split({range.version, range.start + '0', child});
  const Command command{machine.applied_index() + 1, Term(1), split.view()};
  return machine.prefetch({&command, 1}).reads;
}

}  // namespace multiraft::kv::testing
