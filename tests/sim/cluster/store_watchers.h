#pragma once
// Clients that watch a store through any node, and go on elsewhere when their stream ends. The
// first one records the history. The others ask for progress, stop reading now and then, and must
// be told exactly what the history has.

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "etcd/api/rpc.pb.h"
#include "store_calls.h"
#include "store_history.h"

namespace multiraft::sim {

class StoreWatchers {
 public:
  StoreWatchers(Machines& machines, const Settings& settings, StoreCalls& calls,
                StoreHistory& history);

  void begin();
  /// From now on all of them read.
  void calm_down() { is_calm_ = true; }
  /// True if each has been told everything up to the newest revision that any client knows.
  bool caught_up() const;

 private:
  struct Watcher {
    std::string key;   ///< Empty: all keys.
    int64_t next = 2;  ///< The first revision that it has not been told of.
    std::shared_ptr<StoreCall> call;
  };

  bool records(const Watcher& watcher) const { return &watcher == watchers_.data(); }
  void connect(Watcher& watcher);
  void connect_later(Watcher& watcher);
  void fidget(Watcher& watcher);
  void take(Watcher& watcher, const etcdserverpb::WatchResponse& response);
  /// The watcher is told `events` at `revision`, and nothing since its last one.
  void advance(Watcher& watcher, int64_t revision, StoreHistory::Events events);
  std::string difference(const std::string& key, int64_t revision,
                         const StoreHistory::Events& told) const;

  Machines& machines_;
  const int64_t election_ns_;
  StoreCalls& calls_;
  StoreHistory& history_;
  Prng random_;
  std::array<Watcher, 3> watchers_;
  bool is_calm_ = false;
};

}  // namespace multiraft::sim
