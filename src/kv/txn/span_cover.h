#pragma once
// Finds the keys that any of many overlapping spans contain, in logarithmic time.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::kv {

class SpanCover {
 public:
  bool empty() const { return depths_.empty(); }
  void add(std::string_view start, std::string_view end) { change(start, end, 1); }
  /// These keys must have been added.
  void remove(std::string_view start, std::string_view end) { change(start, end, -1); }

  bool contains(std::string_view key) const;
  /// The first covered key of [start, end). An empty `end` is the end of the keyspace.
  std::optional<std::string> first_in(std::string_view start, std::string_view end) const;

 private:
  using Depths = std::map<std::string, int64_t, std::less<>>;

  void change(std::string_view start, std::string_view end, int64_t by);
  int64_t depth_before(Depths::const_iterator boundary) const;

  /// How many spans contain the keys from each boundary up to the next. Neighbours differ.
  Depths depths_;
};

}  // namespace multiraft::kv
