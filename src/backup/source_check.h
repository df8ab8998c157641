#pragma once
// Reads the files of a source, several at once, before anything depends on them.

#include <functional>
#include <map>
#include <span>
#include <vector>

#include "backup/progress.h"
#include "backup/source.h"
#include "base/mutex.h"
#include "multiraft/key_span.h"

namespace multiraft::backup {

/// Gets each row that is checked, on several threads at once.
using RowObserver = std::function<void(const ArchiveFile&, const kv::Record&)>;

/// Compares the boundaries of files that are read in any order. Any thread.
class HoleFinder {
 public:
  explicit HoleFinder(const Source& source) : source_(source) {}

  /// kCorruption if the file with this index does not fit to a neighbour that was added.
  Status add(size_t file, const kv::RangeDescriptor& range);

 private:
  const Source& source_;
  Mutex mutex_;
  std::map<size_t, KeySpan> spans_ MR_GUARDED_BY(mutex_);
};

/// The summaries of `files`, in their order.
Result<std::vector<StateSummary>> check_files(env::Environment& env, Source& source,
                                              const std::vector<ArchiveFile>& files,
                                              const Progress& progress,
                                              const RowObserver& on_row = nullptr);

/// Checks only that each of these files exists, and that its beginning can be read.
Status check_beginnings(env::Environment& env, Source& source, std::span<const ArchiveFile> files,
                        const Progress& progress);

/// Like check_source(), but reads only the files from `first` up to `end`, and returns their
/// summaries. It also reads their two neighbours, so that a hole between runs is found by both.
Result<std::vector<StateSummary>> check_run_of_files(env::Environment& env, Source& source,
                                                     size_t first, size_t end,
                                                     const Progress& progress,
                                                     const RowObserver& on_row);

/// Reads all of a backup, and checks that its files belong together: it has a registry, its ranges
/// cover the keyspace unless it is partial, and nothing is damaged. Returns a summary for each file
/// of the archive; that of the registry is empty. `progress` may be null.
Result<std::vector<StateSummary>> check_source(env::Environment& env, Source& source,
                                               const Progress& progress,
                                               const RowObserver& on_row = nullptr);

}  // namespace multiraft::backup
