#pragma once
// What is in the backup of a group: its bytes checked down to each key.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backup/archive.h"
#include "backup/stream_format.h"
#include "env/file_system.h"
#include "kv/range_descriptor.h"
#include "kv/record.h"
#include "kv/snapshot_format.h"
#include "registry/view.h"

namespace multiraft::backup {

using RecordSink = std::function<Status(const kv::Record&)>;

/// Discards the rows, but reports their bytes after each MiB, so that a long read shows progress.
RecordSink reporting_sink(std::function<void(size_t bytes)> report);

struct StateSummary {
  StreamHeader header;
  kv::RangeDescriptor descriptor;  ///< Not of the registry.
  uint64_t keys = 0;

  kv::Revision revision() const { return descriptor.revision_at(header.index); }
};

/// Takes a backup apart as it arrives.
class StateReader {
 public:
  /// `sink` gets all rows, but for the registry's; may be null.
  explicit StateReader(RecordSink sink = nullptr) : sink_(std::move(sink)) {}

  /// kCorruption and kUnsupported say the offset.
  Status append(std::string_view bytes);
  /// Null until it has arrived.
  const StreamHeader* header() const { return stream_.header(); }
  /// Ok where all of it has come and agrees.
  Status finish();
  /// After finish().
  StateSummary summary() const;
  /// After finish(): the entry for the list of a backup.
  ArchiveFile as_file(std::string name) const;
  /// After finish(), of group 0.
  const registry::RegistryView& registry() const { return *registry_; }

 private:
  Status take(std::string_view piece);

  RecordSink sink_;
  StreamReader stream_;
  std::unique_ptr<kv::SnapshotDecoder> decoder_;
  uint64_t keys_ = 0;
  uint64_t bytes_ = 0;
  uint32_t checksum_ = 0;
  std::string registry_bytes_;
  std::optional<registry::RegistryView> registry_;
};

/// Reads the backup of one group into `reader`, to its end. An error names file and offset.
Status read_stored(storage::Storage& storage, const std::string& name, StateReader& reader);
/// The same for an open file, which errors call `path`.
Status read_open_file(env::File& file, const std::string& path, StateReader& reader);
/// Like read_stored(), but also fails if the file is not the one that the list describes.
Status read_file(storage::Storage& storage, const ArchiveFile& file, StateReader& reader);

}  // namespace multiraft::backup
