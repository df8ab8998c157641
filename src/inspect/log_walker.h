#pragma once
// Reads all batches of a log directory, even after damage, and describes what is damaged.
//
// Recovery (log/recovery.h) decides whether a log can be used, and stops at the first problem. This
// continues, to report all damage and everything that is still readable.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "log/segment_scanner.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::inspect {

struct Damage {
  std::string file;
  uint64_t offset = 0;
  std::string what;
  std::vector<GroupId> groups;  ///< Empty: unknown.
};

struct SegmentReport {
  std::string file;  ///< Path.
  uint64_t id = 0;
  uint64_t bytes = 0;       ///< Current size of the file.
  uint64_t made_bytes = 0;  ///< Its size according to its header.
  uint64_t batches = 0, records = 0, entries = 0;
  uint64_t first_sequence = 0, last_sequence = 0;
  uint64_t synced = 0;  ///< The largest `synced` of its batches.
  bool footer = false;
  /// "full", "written", "prepared" (still empty), "obsolete" or "damaged".
  std::string_view state = "prepared";
};

struct LogReport {
  std::string directory;
  uint64_t log_id = 0;
  std::vector<SegmentReport> segments;
  uint64_t spares = 0;
  uint64_t unfinished = 0;
  uint64_t last_sequence = 0;
  std::vector<Damage> damages;
  std::vector<Damage> notes;  ///< Defects that a crash can leave, and that lose nothing.
  /// A write that the end of the process interrupted. Never acknowledged; removed at start.
  std::optional<Damage> torn_tail;
};

/// A record of an intact batch. Records come in log order.
struct WalkedRecord {
  const std::string& file;
  uint64_t segment = 0;
  uint64_t offset = 0;  ///< Position of the batch.
  uint64_t sequence = 0;
  const log::RecordView& record;
};
using RecordVisitor = std::function<void(const WalkedRecord&)>;

/// An error means that the disk failed; damage is described in the report. `visit` may be null.
Result<LogReport> walk_log(env::FileSystem& files, const std::string& directory,
                           const RecordVisitor& visit);
/// The same for a single segment file.
Result<LogReport> walk_segment(env::FileSystem& files, const std::string& path,
                               const RecordVisitor& visit);

}  // namespace multiraft::inspect
