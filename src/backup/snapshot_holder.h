#pragma once
// Takes snapshots of the keyspace, and keeps each from expiring for as long as it is needed.

#include <cstdint>
#include <memory>
#include <string>

#include "base/span.h"
#include "client/api/failure.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::backup {

struct Snapshot {
  std::string id;
  std::string position;  ///< A watch of the same span from here gets exactly the later changes.
  std::string time;      ///< RFC 3339.
};

struct SnapshotOptions {
  /// How long the snapshot outlives a program that is killed, or an outage of the cluster.
  uint64_t ttl_seconds = 300;
  int64_t renewal_ns = 30 * env::kSecond;
  /// How long an attempt to take or release a snapshot is retried.
  int64_t patience_ns = 15 * env::kSecond;
  bool is_backup = false;  ///< It claims the share that the cluster keeps for backups.
  /// Each request writes to all of them. So they get more time, and renewals become rarer.
  uint64_t ranges = 0;

  uint64_t extra_seconds() const { return ranges / 1'000 * 20; }
};

/// Takes a snapshot that nobody renews.
client_api::MaybeFailure take_snapshot(client::Client& client, env::Environment& env,
                                       const KeySpan& span, const SnapshotOptions& options,
                                       Snapshot& taken);
client_api::MaybeFailure renew_snapshot(client::Client& client, env::Environment& env,
                                        const std::string& id, const SnapshotOptions& options);
/// Also succeeds if the snapshot is gone.
client_api::MaybeFailure release_snapshot(client::Client& client, env::Environment& env,
                                          const std::string& id, const SnapshotOptions& options);

/// Holds one snapshot at a time. It has its own thread, because one read, or one write of the
/// output, can take any time. Its methods block, and may be called on any thread.
///
/// It does not report a renewal that has failed, because the next read at the snapshot returns 410
/// if that has mattered.
class SnapshotHolder {
 public:
  /// `env` outlives it.
  SnapshotHolder(std::unique_ptr<client::Client> client, env::Environment& env,
                 const SnapshotOptions& options = {});
  ~SnapshotHolder();

  /// Releases the snapshot before it.
  client_api::MaybeFailure take(const KeySpan& span, Snapshot& taken);
  /// Like take(), for a snapshot that an interrupted program has left. It also succeeds while some
  /// ranges are unavailable, so the snapshot may be gone.
  client_api::MaybeFailure adopt(const std::string& id);
  /// From now on close() leaves this snapshot to expire, so that another program can adopt it.
  void keep_at_close();
  /// Stops renewing the snapshot without releasing it, because another program may have adopted it.
  void leave();
  /// If the cluster cannot be reached, the snapshot is left to expire.
  void release();
  /// Like release(), for a program that is ending: take() fails from now on.
  void close();

 private:
  void renew_after(int64_t pause_ns);
  void release_held();
  void hold(const std::string& id);

  const std::unique_ptr<client::Client> client_;
  env::Environment& env_;
  // -- Used on the thread.
  SnapshotOptions options_;
  bool is_kept_ = false;
  std::string held_;  ///< The id; empty if there is none.
  env::TimerId renewal_ = 0;
  bool is_closed_ = false;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::backup
