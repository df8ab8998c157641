#pragma once
// Makes some keys of a live cluster equal to those of a backup, with ordinary conditional writes.
// So watches and feeds see each change, and no key becomes unavailable.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "backup/key_span.h"
#include "backup/progress.h"
#include "continuous/key_comparison.h"
#include "continuous/point_source.h"
#include "multiraft/client.h"

namespace multiraft::continuous {

/// The number of keys with each Difference.
struct RollbackCounts {
  uint64_t missing = 0;
  uint64_t changed = 0;
  uint64_t extra = 0;
  uint64_t equal = 0;
  uint64_t expired = 0;
  uint64_t locks = 0;
  uint64_t saved = 0;  ///< All keys that the backup has in the span.
  uint64_t raced = 0;  ///< Differences that were left, because a client wrote the key meanwhile.
};

struct RollbackOptions {
  backup::KeySpan source;
  /// If these differ, `source` is the span of `prefix`, and its keys get `new_prefix` instead.
  std::string prefix{};
  std::string new_prefix{};
  bool replaces = false;  ///< Otherwise only missing keys are written.
  backup::Progress progress{};
  std::optional<uint64_t> revived_ttl_seconds{};  ///< See ExpiryRules.
};

/// Blocks; one thread. Its memory does not depend on the number of keys.
class Rollback {
 public:
  using OnDifference = std::function<void(Difference, std::string_view key)>;

  /// All arguments outlive it. `client` should retry temporary failures.
  Rollback(env::Environment& env, client::Client& client, PointSource& source,
           const RollbackOptions& options)
      : env_(env), client_(client), source_(source), options_(options) {}

  /// Checks the files, and changes nothing. `on_difference` gets the keys that are missing,
  /// changed or extra, and may be null.
  Result<RollbackCounts> compare(const OnDifference& on_difference);
  /// It is not atomic. After a failure, another run does the rest.
  Result<RollbackCounts> apply();

 private:
  struct Found;
  Result<RollbackCounts> walk(const char* verb,
                              const std::function<Status(const Found&)>& on_found);

  env::Environment& env_;
  client::Client& client_;
  PointSource& source_;
  const RollbackOptions& options_;
};

}  // namespace multiraft::continuous
