#pragma once
// Reads the files of a source, several at once, before anything depends on them.

#include <vector>

#include "backup/progress.h"
#include "backup/source.h"

namespace multiraft::backup {

/// The summaries of `files`, in their order.
Result<std::vector<StateSummary>> check_files(env::Environment& env, Source& source,
                                              const std::vector<ArchiveFile>& files,
                                              const Progress& progress);

/// Reads all of a backup, and checks that its files belong together: it has a registry, its ranges
/// cover the keyspace unless it is partial, and nothing is damaged. Returns a summary for each file
/// of the archive; that of the registry is empty. `progress` may be null.
Result<std::vector<StateSummary>> check_source(env::Environment& env, Source& source,
                                               const Progress& progress);

}  // namespace multiraft::backup
