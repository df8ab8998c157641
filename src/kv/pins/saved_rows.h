#pragma once
// The keys of the rows in Space::kHistory (docs/formats/kv.md). A saved row has the contents that
// its key's row had before the entry with this revision. If the key did not exist, it has only a
// ValueHead with the revision 0. So has a tombstone, which tells compact feeds that the entry has
// removed the key.

#include <optional>
#include <string>
#include <string_view>

#include "kv/row_keys.h"
#include "kv/types.h"

namespace multiraft::kv {

/// Sorted by key and then by revision, so that these rows stay with their part of the keyspace.
inline void make_saved_row(std::string_view key, Revision replaced_at, std::string& row) {
  row.clear();
  for (const char c : key) {
    row.push_back(c);
    if (c == '\0') row.push_back('\xff');
  }
  append_big_endian(replaced_at.value, row.append(2, '\0'));
}
inline std::string saved_row(std::string_view key, Revision replaced_at) {
  std::string row;
  make_saved_row(key, replaced_at, row);
  return row;
}

/// Above the revisions of all saved rows.
inline constexpr Revision kAfterAllRevisions{UINT64_MAX};

/// The row of a tombstone has the inverted revision. So the tombstones of a key follow its other
/// saved rows, and the newest one comes first.
inline constexpr Revision kBeforeTombstones{UINT64_MAX >> 1};
inline Revision inverted(Revision revision) { return Revision(~revision.value); }

/// Sets `key` and returns the revision; nullopt if the row is malformed.
inline std::optional<Revision> decode_saved_row(std::string_view row, std::string& key) {
  const std::optional<std::string_view> revision = token_of_row(row);
  if (!revision || revision->size() != sizeof(uint64_t)) return std::nullopt;
  const std::string_view escaped = row.substr(0, row.size() - sizeof(uint64_t) - 2);
  if (escaped.find('\0') == std::string_view::npos) {
    key = escaped;
  } else {
    key.clear();
    for (size_t at = 0; at < escaped.size(); at += escaped[at] == '\0' ? size_t{2} : size_t{1}) {
      key.push_back(escaped[at]);
    }
  }
  return Revision(read_big_endian(revision->data()));
}

}  // namespace multiraft::kv
