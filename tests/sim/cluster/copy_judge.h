#pragma once
// Judges a stream that may skip changes: a first copy, or a compact feed. It keeps the consumer's
// copy, which at every position must be the state that the position names. No key may go back.

#include <map>
#include <string>

#include "key_space.h"
#include "keyspace/watch/watches.h"

namespace multiraft::sim {

/// Checks return what is wrong, or an empty string.
class CopyJudge {
 public:
  /// For a stream of the keys in [start, end) that begins at `from`, or with a first copy.
  CopyJudge(const KeySpace& truth, std::string start, std::string end,
            const keyspace::WatchPosition& from);

  std::string take(const keyspace::DeletedSpan& span);
  std::string take(const kv::Change& change);
  std::string take(const keyspace::WatchPosition& position);

 private:
  struct Item {
    std::string value;
    kv::Revision etag;
    kv::WallTime expires_at;
    friend bool operator==(const Item&, const Item&) = default;
  };
  std::map<std::string, Item> state_at(const keyspace::WatchPosition& position) const;

  const KeySpace& truth_;
  const std::string start_;
  const std::string end_;
  keyspace::WatchPosition position_;
  std::map<std::string, Item> copy_;
};

}  // namespace multiraft::sim
