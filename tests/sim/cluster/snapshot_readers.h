#pragma once
// Clients that take snapshots, and read them for a long time through any node. They renew, release
// or forget them, and continue to read afterwards. A read must show the state at the snapshot's
// position. It may say that the snapshot is gone only if there was a reason to drop its pin.

#include <cstdint>
#include <deque>
#include <string>

#include "history_scene.h"

namespace multiraft::sim {

class SnapshotReaders {
 public:
  explicit SnapshotReaders(HistoryScene& scene) : scene_(scene) {}

  void begin();
  /// They finish the call that they are making.
  void end() { is_ending_ = true; }
  bool are_idle() const { return active_ == 0; }
  /// Counts the snapshots from which a last page or a count was read.
  uint64_t successes() const { return successes_; }
  const std::string& last_refusal() const { return last_refusal_; }

 private:
  struct Reader {
    keyspace::Snapshot snapshot;
    uint32_t ttl_seconds = 0;
    env::MonotonicTime lives_until;  ///< At least. The present, once it may have been released.
    uint64_t calls_left = 0;
  };

  void take(Reader& reader);
  void use_later(Reader& reader);
  void use(Reader& reader);
  void read(Reader& reader);
  void scan(Reader& reader, const service::ScanQuery& query);
  service::ScanQuery draw_query(const keyspace::SnapshotId& id);
  void renew(Reader& reader);
  void release(Reader& reader);
  void refused(Reader& reader, const service::Error& error);

  HistoryScene& scene_;
  std::deque<Reader> readers_;
  bool is_ending_ = false;
  uint64_t active_ = 0;
  uint64_t successes_ = 0;
  std::string last_refusal_;
};

}  // namespace multiraft::sim
