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

/// Discards the rows, but calls `report` every few MiB, so that a long read shows progress.
RecordSink reporting_sink(std::function<void()> report);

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
  /// For rows that come from a file in another format.
  const RecordSink& sink() const { return sink_; }

  /// kCorruption and kUnsupported say the offset.
  Status append(std::string_view bytes);
  /// Ok where all of it has come and agrees.
  Status finish();
  /// After finish().
  StateSummary summary() const;
  /// After finish(), of group 0.
  const registry::RegistryView& registry() const { return *registry_; }

 private:
  Status take(std::string_view piece);

  RecordSink sink_;
  StreamReader stream_;
  std::unique_ptr<kv::SnapshotDecoder> decoder_;
  uint64_t keys_ = 0;
  std::string registry_bytes_;
  std::optional<registry::RegistryView> registry_;
};

/// Reads the backup of one group into `reader`, to its end, and returns its length. An error names
/// file and offset.
Result<uint64_t> read_path(env::FileSystem& fs, const std::string& path, StateReader& reader);
/// The same for an open file, which errors call `path`.
Result<uint64_t> read_open_file(env::File& file, const std::string& path, StateReader& reader);
/// Reads only the beginning of such a file.
Result<StreamHeader> read_header(env::FileSystem& fs, const std::string& path);

/// Reads a file of a backup into `reader`, to its end. An error names file and offset; also where
/// it is not as long as the list says, or another group's.
Status read_file(env::FileSystem& fs, const std::string& directory, const ArchiveFile& file,
                 StateReader& reader);

/// Reads all of a backup, and checks that its files belong together: it has a registry, a file for
/// each range's keys, and nothing is damaged. `on_file` is called before each file, and
/// repeatedly within a large one; may be null.
Status check_archive(env::FileSystem& fs, const std::string& directory, const Archive& archive,
                     const std::function<void(const ArchiveFile&)>& on_file = nullptr);

}  // namespace multiraft::backup
