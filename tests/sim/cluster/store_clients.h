#pragma once
// Clients of the etcd API. They put, delete, compare and set, read, compact and hold leases through
// any node. Each answer names a revision, which must fit the history and must not be older than any
// that was known when the request began. Together that makes the store linearizable.

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "store_calls.h"
#include "store_history.h"
#include "store_watchers.h"

namespace multiraft::sim {

class StoreClients {
 public:
  StoreClients(Machines& machines, const Settings& settings);

  /// Does nothing in a run without a store.
  void begin();
  void end();
  /// After end(): true if the store takes a write, all leases have ended, and all watchers know
  /// everything. Otherwise `missing` says what is not so.
  bool are_done(std::string& missing);

 private:
  using Next = std::function<void()>;

  /// `take` gets a successful answer. `value` is what the request would write, if anything.
  template <class Response>
  void ask(const std::string& method, const std::string& request, const std::string& value,
           std::function<void(const Response&)> take, Next next);
  void act();
  void put(const std::string& key, int64_t lease, Next next);
  void remove(Next next);
  void swap(Next next);
  void read(Next next);
  void compact(Next next);
  void hold_lease();
  void renew(int64_t lease, uint64_t times);
  /// Checks an answer to a request that began when `floor` was the newest known revision.
  void answered(int64_t revision, int64_t floor, StoreHistory::Check check);
  std::string lacks_write(int64_t revision, const std::string& value) const;
  std::string some_key() { return "k" + std::to_string(random_.below(3)); }

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  StoreCalls calls_;
  StoreHistory history_;
  StoreWatchers watchers_;
  std::map<std::string, int64_t> modified_;  ///< What the last read has seen of each key.
  int64_t leases_ = 0;
  uint64_t open_ = 0;
  uint64_t writes_ = 0;  ///< Acknowledged since end().
  bool has_ended_ = false;
};

}  // namespace multiraft::sim
