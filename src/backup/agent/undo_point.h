#pragma once
// Finds a restore point in which a span has exactly the keys that the cluster has. It compares
// their contents, because a time proves nothing about a state.

#include <cstdint>
#include <optional>
#include <string>

#include "backup/agent/catalog.h"
#include "backup/agent/live_keys.h"
#include "backup/agent/sorted_records.h"
#include "backup/clients.h"
#include "base/span.h"

namespace multiraft::agent {

/// It keeps a checksum of each key in a temporary file. Blocks; one thread.
class UndoPointFinder {
 public:
  /// The references outlive it.
  UndoPointFinder(backup::Clients& clients, storage::Storage& location, KeySpan span,
                  std::string temporary_directory);

  /// Reads the span at the newest point. Later calls read only the files that are new since, so
  /// make the first one before the span is fenced.
  Status catch_up();
  /// Follows the location until its newest point has this state, for at most `patience_ns`. It does
  /// not wait for an agent that has saved nothing for a long time. `now_ms` is the cluster's time.
  Result<bool> wait_for(const SpanDigest& state, uint64_t now_ms, int64_t patience_ns);

  // -- The newest point, after one of the calls above has succeeded.
  const Point& point() const { return plan_->point; }
  const Catalog& catalog() const { return *catalog_; }

 private:
  /// Gets keys in ascending order, with the row_checksum() of each.
  using ChecksumSink = absl::FunctionRef<Status(std::string_view key, uint64_t checksum)>;

  Status read_all(const RestorePlan& plan, ChecksumSink sink);
  /// For a plan that only adds change files to `plan_`.
  Status read_later_changes(RestorePlan plan, ChecksumSink sink);

  backup::Clients& clients_;
  storage::Storage& location_;
  const KeySpan span_;
  const std::string temporary_directory_;
  std::optional<Catalog> catalog_;
  std::optional<RestorePlan> plan_;
  std::optional<SortedRecords> checksums_;
  SpanDigest digest_;
};

}  // namespace multiraft::agent
