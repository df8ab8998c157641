#pragma once
// Clients whose transactions share a few keys in several ranges. They add to counters, read without
// locks, lose conflicts, and reserve keys. MomentJudge and SerialJudge get all that they see.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "moment_judge.h"
#include "router_calls.h"
#include "serial_judge.h"

namespace multiraft::sim {

class SharingClients {
 public:
  enum class Result : uint8_t { kSucceeded, kConflict, kError };
  using Done = std::function<void(Result)>;

  SharingClients(Machines& machines, SerialJudge& serial);

  /// Spreads the bursts of this seed over the time of the faults.
  void begin();
  /// A few random requests within some milliseconds, so that they overlap. 0: through any node.
  void burst(uint64_t node = 0);
  bool idle() const { return open_ == 0; }
  std::string judge() const { return moments_.judge(truth()); }

  // -- Requests.
  /// Adds to the counter without a sum, from a random home, and may read or count other keys.
  /// An add that crosses its bound ends as a conflict.
  void add(const std::string& counter, Done done, bool has_bounds = false);
  /// Puts one of two keys and deletes the other one, so that a reader must find exactly one.
  void move(Done done);
  /// Writes items if they have the revisions of now, or of a moment ago.
  void update(Done done);
  /// A transaction without writes.
  void audit(Done done);
  /// A get, or a page that begins at the key.
  void read(const std::string& key, Done done);
  /// Reads keys and a span. It may reserve them, and then releases them or vanishes.
  void refresh(Done done);
  /// Reads and writes all items as `transact` does, with a function that takes `function_ns`.
  void transact(int64_t function_ns, uint64_t runs_max, Done done);
  /// Writes both keys with an idempotency key, and with its home at the first one.
  void put_both(const std::string& home, const std::string& other, uint64_t node, Done done);

  const std::vector<std::string>& items() const { return items_; }
  const std::string& last_error() const { return last_error_; }
  /// Only adds change this counter, and they give it a time to live of one second.
  std::string expiring_counter() const { return items_.back() + SerialJudge::kCounterSuffix; }

 private:
  struct Commit;
  struct Loop;
  using Refreshed = std::function<void(const keyspace::RefreshAnswer*)>;

  const KeySpace& truth() const { return machines_.agreement().key_space(); }
  const std::string& any_of(const std::vector<std::string>& keys) {
    return keys[random_.below(keys.size())];
  }
  std::string new_value() { return "s" + std::to_string(++numbers_); }
  kv::Operation add_to(const std::string& counter);
  kv::Compare compare_with_truth(const std::string& key, bool is_stale);
  kv::Compare count_of_truth();
  /// The client is not idle meanwhile.
  void pause(int64_t ns, std::function<void()> then);

  /// Gives most transactions that write an idempotency key.
  void send(kv::Transaction transaction, Done done, uint64_t reservation = 0,
            bool may_rerun = false);
  void attempt(const std::shared_ptr<Commit>& commit);
  void answered(const std::shared_ptr<Commit>& commit,
                const keyspace::Routed<service::WriteAnswer>& reply);
  void record(const MomentJudge::Call& call, int64_t called_ns);

  /// `done` gets null after an error.
  void send_refresh(const keyspace::RefreshRequest& request, Refreshed done);
  void record_refresh(const keyspace::RefreshAnswer& answer, uint64_t called, int64_t called_ns);
  void release(const keyspace::RefreshRequest& request);
  void begin_run(const std::shared_ptr<Loop>& loop);
  void end_run(const std::shared_ptr<Loop>& loop, Result result);

  Machines& machines_;
  SerialJudge& serial_;
  MomentJudge moments_;
  Prng random_;
  RouterCalls calls_;
  std::vector<std::string> items_;
  std::vector<std::string> places_;  ///< The two keys of move().
  std::vector<std::string> counters_;
  std::vector<std::string> all_keys_;
  uint64_t node_ = 0;  ///< While a burst starts a request: the node for it.
  uint64_t numbers_ = 0;
  uint64_t moves_ = 0;
  uint64_t open_ = 0;
  std::string last_error_;
};

}  // namespace multiraft::sim
