#pragma once
// What the backup commands do with a continuous backup, and with its restore points.

#include <memory>
#include <optional>

#include "backup/agent/catalog.h"
#include "backup/agent/point_source.h"
#include "backup/agent/restore_hold.h"
#include "base/span.h"
#include "cli/at_option.h"
#include "cli/exit_cleanup.h"
#include "cli/session.h"

namespace multiraft::cli {

inline const OptionSpec kParallelOption = {
    "parallel", "N", "requests at once, from 1 to 64; the default grows with the cluster"};
inline const OptionSpec kMaxAgeOption = {
    "max-age", "DURATION", "make health report this backup when its restore point is older"};
inline const OptionSpec kShortKeepOption = {"allow-short-keep", "",
                                            "accept a --keep of less than a day"};

/// 0 without --keep.
Result<int64_t> read_keep_ns(const Arguments& arguments);
/// 0 without --parallel.
Result<size_t> read_parallel(const Arguments& arguments);
/// 0 without --max-age.
Result<uint64_t> read_max_age_seconds(const Arguments& arguments);
/// How the cluster's records name this location.
std::string address_of(const storage::Storage& location, const Arguments& arguments);
/// Tells the cluster about a backup that was saved. Warns if that fails.
void report_saved(Session& session, const storage::Storage& location,
                  const backup::Archive& archive, uint64_t max_age_seconds);

Exit inspect_continuous(Session& session, const Arguments& arguments, storage::Storage& location);
Exit verify_continuous(Session& session, const Arguments& arguments, storage::Storage& location);

/// What a command is going to do with a restore point.
struct PointRequest {
  bool is_rollback = false;
  KeySpan span{};          ///< Only these keys will be read.
  bool has_keys = true;    ///< It reads keys of the sharded keyspace.
  bool has_groups = true;  ///< It reads explicit groups or stores.
  bool needs_at = false;   ///< The newest point of a continuous backup is no sensible default.
};

struct OpenedPoint {
  std::unique_ptr<agent::PointSource> source;
  /// For --at: the time that chooses this point again. Empty for the output of `backup save`.
  std::string at;
  /// Belongs after that time in a command: " --epoch ID" if the location has several histories.
  std::string epoch_option;
  /// Keeps retention from removing the point. Empty for a dry run and for a saved backup.
  std::optional<agent::RestoreHold> hold;
  std::optional<ExitCleanup> release_at_signal;

  /// Call it before the cluster is first changed. The point then stays held after a failure or a
  /// signal, so that the command can be run again, until finish() is called.
  void begin_changes();
  void finish();
};

/// Opens the state that --at chooses, or a saved backup. Says on stderr to which time the data
/// returns. Explains a failure. `location` outlives `opened`.
Exit open_restore_point(Session& session, const Arguments& arguments, storage::Storage& location,
                        const PointRequest& request, OpenedPoint& opened);

/// True for the options that make `backup restore` the older spelling of `backup rollback`.
bool is_spelled_rollback(const Arguments& arguments);
Exit run_spelled_rollback(Session& session, const Arguments& arguments);

Command rollback_command();
Command follow_command();
Command expire_command();

}  // namespace multiraft::cli
