#pragma once
// A part of the keyspace.

#include <string>
#include <string_view>

namespace multiraft {

/// The keys in [start, end), in byte order. An empty `end` means no upper bound.
struct KeySpan {
  std::string start{};
  std::string end{};

  /// All keys that begin with `prefix`.
  static KeySpan with_prefix(std::string_view prefix);
  /// Only this key.
  static KeySpan of_key(std::string_view key);
  /// The keys of this span from `key` on, which must be below its end.
  KeySpan from(std::string_view key) const;
  bool contains(std::string_view key) const;

  friend bool operator==(const KeySpan&, const KeySpan&) = default;
};

}  // namespace multiraft
