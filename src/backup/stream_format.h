#pragma once
// The bytes of a backup of one group (docs/formats/backup.md): what GET /v1/groups/{g}/backup sends
// and what `multiraftctl backup save` keeps in files.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "multiraft/types.h"
#include "registry/store.h"

namespace multiraft::backup {

struct StreamHeader {
  ClusterId cluster;
  GroupId group;
  LogIndex index;  ///< Where the state stands in the group's log.
  Term term;
  std::optional<registry::StoreRecord> store = {};  ///< If the group is a store.
  friend bool operator==(const StreamHeader&, const StreamHeader&) = default;
};

/// Appends the parts of a backup, one after the other.
class StreamWriter {
 public:
  void header(const StreamHeader& header, std::string& out) const;
  /// A part of the state as its SnapshotReader gave it; not empty.
  void piece(std::string_view piece, std::string& out);
  /// Without it the backup is cut off.
  void end(std::string& out) const;

 private:
  uint64_t pieces_ = 0;
  uint64_t bytes_ = 0;
};

/// Checks a backup as it arrives, in parts of any size. Nothing in it is believed before its
/// checksum is right.
class StreamReader {
 public:
  using Sink = std::function<Status(std::string_view piece)>;

  /// kCorruption and kUnsupported begin with "offset N: ", an error of the sink with that of the
  /// piece. After an error all further calls fail with it.
  Status append(std::string_view bytes, const Sink& sink);
  /// Ok once the end has come.
  Status finish() const;
  /// Null until it is here.
  const StreamHeader* header() const { return header_ ? &*header_ : nullptr; }

 private:
  Status take(const Sink& sink);
  Status take_header();
  Status take_end(std::string_view body);
  /// What may follow the end: the padding and digest that `etcdctl snapshot save` keeps.
  size_t trailer_bytes() const;
  /// Whether `size` bytes are here from the present offset on.
  bool has(size_t size) const { return buffer_.size() - at_ >= size; }

  std::string buffer_;   ///< What has come and is not taken.
  size_t at_ = 0;        ///< Taken of the buffer.
  uint64_t offset_ = 0;  ///< Of the backup, where the buffer begins.
  std::optional<StreamHeader> header_;
  uint64_t pieces_ = 0;
  uint64_t bytes_ = 0;
  bool ended_ = false;
  Status error_;
};

/// True if a file that begins with these bytes looks like the backup of a group.
bool has_backup_format(std::string_view start);

}  // namespace multiraft::backup
