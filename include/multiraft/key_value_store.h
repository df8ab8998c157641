#pragma once
// The key-value state machine of the server, for programs that need a replicated map but no state
// machine of their own (examples/04_embedded_kv).
//
//   options.state_machines = std::move(*multiraft::key_value_engine({.directory = dir + "/kv"}));
//   ...
//   multiraft::KeyValueStore store(*host, multiraft::GroupId(1));
//   store.put("hello", "world");

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "multiraft/node_host.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft {

struct KeyValueEngineOptions {
  /// Where RocksDB stores the keys of all groups; created if it does not exist. If this is empty,
  /// all keys are kept in memory.
  std::string directory{};
  /// Size of the cache for data that was read from disk.
  uint64_t cache_bytes = 64ULL << 20;
};

/// Errors: kCorruption, kIoError: the directory cannot be used.
Result<std::unique_ptr<StateMachineEngine>> key_value_engine(const KeyValueEngineOptions& options);

struct KeyValue {
  std::string key;
  std::string value;
  uint64_t revision = 0;  ///< Identifies the last write of the key; increases with every write.
  /// The seconds until the key expires, rounded up. Empty: never. Only Keyspace sets it.
  std::optional<uint32_t> ttl_seconds{};
  /// Ignores `ttl_seconds`, so that two reads of the same write are equal.
  friend bool operator==(const KeyValue& a, const KeyValue& b) {
    return a.key == b.key && a.value == b.value && a.revision == b.revision;
  }
};

/// The sorted map of one group. Keys have 1 byte to 4 KiB, values up to 8 MiB. The node must have a
/// replica of the group and must use a key_value_engine(). Thread-safe; all calls block.
///
/// If a write returns kUnknownOutcome it may have been applied; after any other error it certainly
/// was not.
class KeyValueStore {
 public:
  /// `host` must outlive this object.
  KeyValueStore(NodeHost& host, GroupId group) : host_(host), group_(group) {}

  /// Returns the revision of the write.
  Result<uint64_t> put(std::string_view key, std::string_view value);
  /// Writes only if the last write of the key has this revision, or, for revision 0, if the key
  /// does not exist. Returns kConflict otherwise.
  Result<uint64_t> put_if(std::string_view key, std::string_view value, uint64_t revision);
  /// Returns whether the key existed.
  Result<bool> erase(std::string_view key);
  Result<std::optional<KeyValue>> get(std::string_view key,
                                      Consistency consistency = Consistency::kLinearizable) const;
  /// Returns the first keys in [start, end), at most `limit`, as they were at one moment. An empty
  /// `end` means no upper bound. A page also ends at 4 MiB: continue after its last key.
  Result<std::vector<KeyValue>> scan(std::string_view start, std::string_view end, size_t limit,
                                     Consistency consistency = Consistency::kLinearizable) const;

 private:
  NodeHost& host_;
  const GroupId group_;
};

/// A structured binding of a KeyValue has three names, whatever fields the struct gains.
template <size_t I, class T>
requires std::is_same_v<std::remove_cvref_t<T>, KeyValue>
auto&& get(T&& item) {
  // NOLINTBEGIN(bugprone-use-after-move): each field is forwarded once.
  return std::get<I>(std::forward_as_tuple(std::forward<T>(item).key, std::forward<T>(item).value,
                                           std::forward<T>(item).revision));
  // NOLINTEND(bugprone-use-after-move)
}

}  // namespace multiraft

template <>
struct std::tuple_size<multiraft::KeyValue> : std::integral_constant<size_t, 3> {};
template <size_t I>
struct std::tuple_element<I, multiraft::KeyValue>
    : std::tuple_element<I, std::tuple<std::string, std::string, uint64_t>> {};
