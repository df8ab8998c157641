#pragma once
// Compares the keys of a backup with those of the cluster, and keeps the writes that make them
// equal.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/agent/key_comparison.h"
#include "backup/agent/live_keys.h"
#include "backup/agent/planned_write.h"
#include "backup/agent/point_source.h"
#include "backup/agent/sorted_records.h"
#include "backup/progress.h"
#include "base/span.h"

namespace multiraft::agent {

/// Which keys a rollback reads and writes. With the backup, it determines the result.
struct RollbackScope {
  KeySpan source{};
  /// If these differ, `source` is the span of `prefix`, and its keys get `new_prefix` instead.
  std::string prefix{};
  std::string new_prefix{};
  bool replaces = false;                          ///< Otherwise only missing keys are written.
  std::optional<uint64_t> revived_ttl_seconds{};  ///< See ExpiryRules.

  KeySpan target() const {
    return prefix == new_prefix ? source : KeySpan::with_prefix(new_prefix);
  }
};

/// The number of keys with each Difference.
struct RollbackCounts {
  uint64_t missing = 0;
  uint64_t changed = 0;
  uint64_t extra = 0;
  uint64_t equal = 0;
  uint64_t expired = 0;
  uint64_t locks = 0;
};

/// The keys of a backup under the names that they get. It reads and checks their files once. It
/// keeps a small span in a temporary file, so that a fence need not wait for the storage.
class SavedKeys {
 public:
  /// The references outlive it.
  SavedKeys(env::Environment& env, PointSource& source, const RollbackScope& scope,
            const std::string& temporary_directory)
      : source_(source), scope_(scope), rows_(std::in_place, env, temporary_directory) {}

  /// Call it first. Returns the number of keys.
  Result<uint64_t> check();
  Status for_each(ChangeSink sink);
  /// 0 if the backup does not say.
  uint64_t point_ms() const { return source_.archive().snapshot_ms; }

 private:
  Status read_source(ChangeSink sink);

  PointSource& source_;
  const RollbackScope& scope_;
  std::optional<SortedRecords> rows_;
};

struct SpanComparison {
  RollbackCounts counts{};
  uint64_t writes = 0;
  uint64_t removals = 0;  ///< The writes that overwrite or delete a key.
  SpanDigest live{};      ///< Of all keys that the cluster has in the span.
};

/// Gets each write, and the key that it replaces, which is null if there is none.
using WriteSink = absl::FunctionRef<Status(Difference, const PlannedWrite&, const LiveKey*)>;

/// Changes nothing. `now_ms` is the cluster's time. `on_key` is called for each key, for progress.
Result<SpanComparison> compare_span(SavedKeys& saved, LiveKeys& live, const RollbackScope& scope,
                                    uint64_t now_ms, WriteSink sink,
                                    absl::FunctionRef<void()> on_key);

/// The writes of a rollback, in temporary files. Those that free space are in earlier stages, so
/// that a full disk has room for the others.
class RollbackPlan {
 public:
  enum class Stage : uint8_t { kDeletions, kShrinking, kGrowing };

  /// `env` outlives it.
  RollbackPlan(env::Environment& env, const std::string& temporary_directory);

  /// Keys ascend.
  Status add(const PlannedWrite& write, const LiveKey* replaced);
  uint64_t writes() const { return writes_; }
  bool frees_space() const { return frees_space_; }

  class Cursor {
   public:
    /// `plan` outlives it.
    Cursor(const RollbackPlan& plan, Stage stage);
    /// As many writes as fit into a request. Empty at the end.
    Result<std::vector<PlannedWrite>> next_batch(size_t writes_max);

   private:
    SortedRecords::Cursor records_;
  };

 private:
  std::vector<SortedRecords> stages_;
  uint64_t writes_ = 0;
  bool frees_space_ = false;
};

}  // namespace multiraft::agent
