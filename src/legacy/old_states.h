#pragma once
// Reads the saved states of in-memory state machines: snapshot files of version 1, and the
// key-value snapshots of version 1 in them (docs/formats/legacy.md).

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "env/file_system.h"
#include "kv/snapshot_format.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::legacy {

/// All calls block. kCorruption names file and offset.
class OldStateFile {
 public:
  static Result<OldStateFile> open(env::FileSystem& fs, const std::string& path, GroupId group);

  const raft::Snapshot& position() const { return position_; }
  /// The next chunk. Empty at the end, which is verified too.
  Result<std::string> next();

 private:
  /// The next `size` bytes, which must have this checksum.
  Result<std::string> take(uint64_t size, std::optional<uint32_t> checksum);
  Status damage(std::string_view what) const;

  std::unique_ptr<env::File> file_;
  uint64_t file_bytes_ = 0;
  uint64_t offset_ = 0;
  raft::Snapshot position_;
  uint64_t chunks_ = 0;
  uint64_t chunk_bytes_ = 0;
};

/// Turns a key-value snapshot of version 1 into today's, chunk by chunk.
class KeysTranslator {
 public:
  KeysTranslator(LogIndex index, Term term) : index_(index), term_(term), out_({index, term}) {}

  /// kCorruption if the chunk is malformed.
  Result<std::string> translate(std::string_view chunk);
  /// True once the end has come and matches the records.
  bool is_complete() const { return has_ended_; }

 private:
  bool begin(ByteReader& in, std::string& out);
  bool record(ByteReader& in, std::string& out);
  bool end(ByteReader& in, std::string& out);

  const LogIndex index_;
  const Term term_;
  kv::SnapshotEncoder out_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::string last_key_;
  uint64_t records_ = 0;
  uint64_t hash_ = 0;
};

}  // namespace multiraft::legacy
