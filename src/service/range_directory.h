#pragma once
// Finds the range that contains a key, as far as this node knows. If it has not heard of a change,
// it sends requests to the former range, which refuses them without any effect.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/span.h"
#include "multiraft/types.h"

namespace multiraft::service {

/// The keys in [start, end). An empty `end` is the end of the keyspace.
struct KeyRange {
  GroupId id;
  uint64_t version = 0;  ///< Version of the borders; higher is newer.
  std::string start;
  std::string end;
  /// No operator has set the boundary at `start`. Only RangeDirectory::list() fills this in.
  bool has_automatic_start = false;

  bool contains(std::string_view key) const { return span_of(*this).contains(key); }
};

/// On the thread of its service.
class RangeDirectory {
 public:
  virtual ~RangeDirectory() = default;

  /// nullopt if there are no ranges yet, or this node does not know them.
  virtual std::optional<KeyRange> find(std::string_view key) const = 0;
  /// The last range with keys below `end`. An empty `end` is the end of the keyspace.
  virtual std::optional<KeyRange> find_below(std::string_view end) const = 0;
  /// Up to `limit` ranges in the order of their keys, from the one that contains `start` on.
  virtual std::vector<KeyRange> list(std::string_view start, size_t limit) const = 0;
  /// The number of ranges; 0 if it is not known.
  virtual size_t count() const { return 0; }
  /// The range with this number.
  virtual std::optional<KeyRange> get(GroupId id) const = 0;
};

}  // namespace multiraft::service
