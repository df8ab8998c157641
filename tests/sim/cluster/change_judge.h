#pragma once
// Judges the stream of one watcher of the sharded keyspace. It must have each change of each key
// once and in order, and each of its positions must cover exactly the changes so far. If one entry
// writes a key twice, the first value may be missing.

#include <map>
#include <string>

#include "key_space.h"
#include "keyspace/watch/watches.h"

namespace multiraft::sim {

/// Checks return what is wrong, or an empty string.
class ChangeJudge {
 public:
  /// For a stream of the keys in [start, end) that begins at `from`.
  ChangeJudge(const KeySpace& truth, std::string start, std::string end,
              const keyspace::WatchPosition& from);

  std::string take(const kv::Change& change);
  std::string take(const keyspace::WatchPosition& position);
  /// True if the stream has had every change so far; otherwise `missing` says which it lacks.
  bool has_everything(std::string& missing) const;

 private:
  kv::Revision last_of(const std::string& key) const;

  const KeySpace& truth_;
  const std::string start_;
  const std::string end_;
  std::map<std::string, kv::Revision> delivered_;  ///< The last change of each key.
};

}  // namespace multiraft::sim
