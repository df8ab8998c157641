#pragma once
// What the backup commands do with a continuous backup, and with its restore points.

#include <memory>
#include <optional>

#include "backup/key_span.h"
#include "cli/session.h"
#include "continuous/catalog.h"
#include "continuous/point_source.h"

namespace multiraft::cli {

inline const OptionSpec kAtOption = {
    "at", "TIME", "the last restore point at or before this time, such as 2031-01-31T12:00:00Z"};
inline const OptionSpec kParallelOption = {
    "parallel", "N", "requests at once, from 1 to 64; the default grows with the cluster"};
inline const OptionSpec kMaxAgeOption = {
    "max-age", "DURATION", "make health report this backup when its restore point is older"};

/// 0 without --parallel.
Result<size_t> read_parallel(const Arguments& arguments);
/// 0 without --max-age.
Result<uint64_t> read_max_age_seconds(const Arguments& arguments);
/// Tells the cluster about a backup that was saved. Warns if that fails.
void report_saved(Session& session, const storage::Storage& location,
                  const backup::Archive& archive, uint64_t max_age_seconds);

Exit inspect_continuous(Session& session, const Arguments& arguments, storage::Storage& location);
Exit verify_continuous(Session& session, storage::Storage& location);

/// Opens the state that --at chooses, or a saved backup, for the keys in `span`. Says on stderr to
/// which time the keys return, and with `has_groups` also the rest. Explains a failure.
Exit open_restore_point(Session& session, const Arguments& arguments, storage::Storage& location,
                        const backup::KeySpan& span, bool has_groups,
                        std::unique_ptr<continuous::PointSource>& source);

/// True if `backup restore` is to write keys into a live cluster, with restore_keys_live().
bool is_live_restore(const Arguments& arguments);
Exit restore_keys_live(Session& session, const Arguments& arguments, storage::Storage& location);

Command follow_command();
Command expire_command();

}  // namespace multiraft::cli
