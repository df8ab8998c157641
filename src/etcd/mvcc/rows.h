#pragma once
// The rows of a store as bytes (docs/formats/store.md). Decoders return nullopt for anything that
// the encoders would not write.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/api/auth.pb.h"
#include "etcd/mvcc/types.h"

namespace multiraft::mvcc {

/// The first byte of a row's key.
enum class Table : char {
  kAttached = 'a',
  kHistory = 'h',
  kKeys = 'k',
  kLeases = 'l',
  kMeta = 'm',
  kRoles = 'r',
  kUsers = 'u',
};

std::string row_key(Table table, std::string_view rest = {});
/// The first key behind all of the table.
std::string table_end(Table table);
std::string history_key(Position position);
std::optional<Position> position_of(std::string_view key);
std::string lease_key(int64_t id);
std::optional<int64_t> lease_of(std::string_view key);
std::string attached_key(int64_t lease, std::string_view key);
/// The value has no meaning, but an empty value would remove the row.
inline constexpr std::string_view kAttachedRow = "\1";

/// One version of a key, without its value. The row of a key has the newest one.
struct Head {
  Position position{};
  uint32_t history_bytes = 0;  ///< Size of the row at `position`, with its key.
  int64_t create_revision = 0;
  int64_t version = 0;  ///< 0: a deletion.
  int64_t lease = 0;

  bool exists() const { return version > 0; }
};
std::string encode_head(const Head& head);
std::optional<Head> decode_head(std::string_view row);

/// A row of the history. Its views point into the row.
struct Version {
  Head head{};
  Position before{};  ///< The version that it has replaced.
  uint32_t before_bytes = 0;
  std::string_view key{};
  std::string_view value{};
};
/// The position and size in `head` are not part of the row.
std::string encode_version(const Version& version);
std::optional<Version> decode_version(Position position, std::string_view row);
/// The size of the value in the history row that `head` names.
size_t value_bytes_of(std::string_view key, const Head& head);

struct LeaseRow {
  Lease lease{};
  uint64_t keys = 0;
  uint64_t key_bytes = 0;
};
std::string encode_lease(const LeaseRow& row);
std::optional<LeaseRow> decode_lease(int64_t id, std::string_view row);

std::string encode_meta(const Meta& meta);
std::optional<Meta> decode_meta(std::string_view row);

/// The roles of a user, or the permissions of a role.
std::string encode_list(const std::vector<std::string>& items);
std::optional<std::vector<std::string>> decode_list(std::string_view row);

/// An item in the list of a role.
std::string encode_permission(const etcdserverpb::Permission& permission);
std::optional<etcdserverpb::Permission> decode_permission(std::string_view item);

}  // namespace multiraft::mvcc
