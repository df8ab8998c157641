#pragma once
// Keeps the states of a cut from expiring while a backup reads them.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "backup/answers.h"
#include "base/mutex.h"
#include "env/env.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// For as long as it exists, it renews the cut on each node that still keeps an unread state. It
/// has its own thread, because one download or one write to the destination can take any time.
/// Nodes of 0.3.0 and earlier cannot renew a cut, and keep it only while it is being read.
class CutRenewer {
 public:
  /// Far shorter than a cut lasts, so that a lost state is noticed before more is downloaded.
  static constexpr int64_t kPauseNs = 1 * env::kSecond;

  /// All outlive it. `client` takes no other calls meanwhile.
  CutRenewer(client::Client& client, env::Environment& env, const std::vector<KeptRange>& ranges,
             int64_t pause_ns = kPauseNs);
  /// Waits for the call that is in progress.
  ~CutRenewer();

  /// Call this before reading each of the ranges, in their order. kUnavailable: a node has lost
  /// the state of this range or of a later one, so the cut cannot be completed.
  Status begin_reading(size_t index);

 private:
  struct Keeper {
    size_t last_range = 0;  ///< Its state is read last, so it stands for the cut on this node.
    bool is_forwarded = true;
    bool can_renew = true;
  };

  void renew_all();
  void renew(Keeper& keeper);

  client::Client& client_;
  env::Environment& env_;
  const std::vector<KeptRange>& ranges_;
  const int64_t pause_ns_;
  std::map<NodeId, Keeper> keepers_;  ///< Used on the thread.
  Mutex mutex_;
  size_t first_unread_ MR_GUARDED_BY(mutex_) = 0;
  Status loss_ MR_GUARDED_BY(mutex_);
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::backup
