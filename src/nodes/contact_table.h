#pragma once
// Shows whether other nodes are alive, according to this process's own connections, not to reports
// of others.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

/// What is known about one node at this moment.
struct Contact {
  /// True if a connection for messages is open, in either direction.
  bool connected = false;
  /// When data from the node last arrived. The smallest time means never.
  env::MonotonicTime last_heard{INT64_MIN};
  /// When a connection to it last broke or could not be made. The smallest time means never.
  env::MonotonicTime last_failed{INT64_MIN};
  /// The last connected process of the node (Identity::incarnation). 0: never connected.
  uint64_t incarnation = 0;

  /// True if the node is connected and was heard from within `within_ns` before `now`. When a
  /// process ends its connections close at once; a power failure is only noticed by silence.
  bool alive(env::MonotonicTime now, int64_t within_ns) const {
    return connected && last_heard.ns != INT64_MIN && now - last_heard <= within_ns;
  }
};

/// One per process. Any thread.
class ContactTable {
 public:
  /// A node that takes longer is in trouble, and must not prolong the time limits any further.
  static constexpr int64_t kRoundTripNsMax = env::kSecond;

  /// One node. Connections keep this object and write to it on their own threads, lock-free.
  class Entry {
   public:
    void opened(env::MonotonicTime now, uint64_t incarnation);
    void closed(env::MonotonicTime now);
    void heard(env::MonotonicTime now);
    /// An attempt to connect failed.
    void failed(env::MonotonicTime now);
    Contact read() const;
    /// The newest cluster version that the node supports, from its last handshake. 0: unknown.
    std::atomic<uint32_t> announced_version{0};

   private:
    std::atomic<uint32_t> connections_{0};
    std::atomic<int64_t> last_heard_ns_{INT64_MIN};
    std::atomic<int64_t> last_failed_ns_{INT64_MIN};
    std::atomic<uint64_t> incarnation_{0};
  };

  std::shared_ptr<Entry> entry(NodeId node);
  Contact contact(NodeId node) const;
  void forget(NodeId node);

  /// A call to the node has taken this long.
  void note_round_trip(NodeId node, int64_t ns);
  /// 0 if no call has been measured yet.
  int64_t round_trip_ns(NodeId node) const;
  /// Every time limit for work that involves other nodes comes from here. `nearby_ns` suffices if
  /// messages take no time, and the work needs so many round trips, perhaps to the farthest node.
  int64_t time_limit_ns(int64_t nearby_ns, int round_trips) const {
    return nearby_ns + round_trips * longest_round_trip_ns_.load(std::memory_order_relaxed);
  }

 private:
  struct RoundTrip {
    int64_t last_ns = 0;
    int64_t estimate_ns = 0;
  };

  void find_longest_round_trip() MR_REQUIRES(mutex_);

  std::atomic<int64_t> longest_round_trip_ns_{0};  ///< To a node that is connected.
  mutable Mutex mutex_;
  absl::flat_hash_map<uint64_t, std::shared_ptr<Entry>> entries_ MR_GUARDED_BY(mutex_);
  absl::flat_hash_map<uint64_t, RoundTrip> round_trips_ MR_GUARDED_BY(mutex_);
};

/// An open connection, counted in the table from the constructor or open() until close().
class CountedConnection {
 public:
  explicit CountedConnection(std::shared_ptr<ContactTable::Entry> entry)
      : entry_(std::move(entry)) {}
  CountedConnection(const CountedConnection&) = delete;
  CountedConnection& operator=(const CountedConnection&) = delete;

  void open(env::MonotonicTime now, uint64_t incarnation) {
    if (std::exchange(open_, true)) return;
    entry_->opened(now, incarnation);
  }
  void announce(uint32_t version) { entry_->announced_version.store(version); }
  /// From any connection with the node, so it is known even while this one is not open.
  uint32_t announced_version() const { return entry_->announced_version.load(); }
  void heard(env::MonotonicTime now) { entry_->heard(now); }
  void failed(env::MonotonicTime now) {
    if (open_) return close(now);
    entry_->failed(now);
  }
  void close(env::MonotonicTime now) {
    if (std::exchange(open_, false)) entry_->closed(now);
  }

 private:
  const std::shared_ptr<ContactTable::Entry> entry_;
  bool open_ = false;
};

}  // namespace multiraft::nodes
