#pragma once
// The RocksDB of 17b2f40. Its rows already have today's form, if the number of a group is taken for
// its tablet. So only the positions are converted, whatever the size of the data. All calls block.

#include <map>
#include <string>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace rocksdb {
class Env;
}

namespace multiraft::legacy {

struct OldTables {
  std::string directory;
  rocksdb::Env* env = nullptr;  ///< Null: the system's.

  Result<bool> exist() const;
  /// The applied index of each group that has a state. Writes nothing.
  Result<std::map<GroupId, LogIndex>> applied_indexes() const;
  /// Converts all positions in one atomic step, which is durable when this returns ok. No effect
  /// the second time.
  Status convert() const;
};

}  // namespace multiraft::legacy
