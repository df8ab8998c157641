#pragma once
// A part of the sharded keyspace, as requests name it.

#include <string>
#include <string_view>

namespace multiraft::backup {

/// The keys in [start, end). An empty `end` is the end of the keyspace.
struct KeySpan {
  std::string start{};
  std::string end{};

  static KeySpan of_prefix(std::string prefix);
  bool contains(std::string_view key) const { return key >= start && (end.empty() || key < end); }
  /// Each parameter begins with "&". Empty for all keys.
  std::string query() const;
};

/// "NAME_base64=...". In the standard alphabet, percent-encoded, the longest keys would not fit
/// into a request line.
std::string key_parameter(const std::string& name, std::string_view bytes);

}  // namespace multiraft::backup
