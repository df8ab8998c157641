#pragma once
// Clients that append to one log, alone or with keys and counters in another range, and one that
// follows the log. They also split it at its entries and among its future keys.

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "range_orders.h"
#include "router_calls.h"

namespace multiraft::sim {

class LogClients {
 public:
  LogClients(Machines& machines, Operators& operators);

  /// Spreads the bursts of this seed over the time of the faults.
  void begin();
  bool idle() const { return open_ == 0; }
  /// Empty if the keys are in the order of their commits, each append has happened as its client
  /// was told, and the reader has missed nothing.
  std::string judge() const;

 private:
  struct Append {
    SharedBytes transaction;
    std::string value;
    std::string companion;  ///< The value that it puts into another key; may be empty.
    int64_t raises_to = 0;  ///< The number of its max; 0: it changes no counter.
    int64_t adds = 0;       ///< To a counter that is deleted at zero.
    uint64_t first_attempt_ms = 0;
    int attempts = 0;
    bool may_be_applied = false;
    std::optional<std::string> key{};
  };

  const KeySpace& truth() const { return machines_.agreement().key_space(); }
  std::vector<std::string> entries() const;
  std::string judge_counters(int64_t highest, int64_t balance) const;
  void pause(int64_t ns, std::function<void()> then);
  void burst();
  void append();
  void attempt(Append& append);
  void answered(Append& append, const keyspace::Routed<service::WriteAnswer>& reply);
  /// Locks the end of the log, as a consumer's transaction does.
  void count_the_end();
  void follow();
  void split();

  Machines& machines_;
  Operators& operators_;
  Prng random_;
  RouterCalls calls_;
  std::optional<RangeOrders> orders_;
  std::list<Append> appends_;
  std::set<std::string> seen_;
  uint64_t numbers_ = 0;
  uint64_t open_ = 0;
};

}  // namespace multiraft::sim
