#pragma once
// Lets a client call the router of any worker of any node, and tells it if that process ends first.

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "keyspace/router.h"
#include "machines.h"

namespace multiraft::sim {

class RouterCalls {
 public:
  template <class T>
  using Then = std::function<void(const keyspace::Routed<T>&)>;

  RouterCalls(Machines& machines, Prng& random) : machines_(machines), random_(random) {}

  /// Runs `begin(router, done)` on a worker. `then` gets the reply, or kUnknownOutcome if no node
  /// runs or the process ends. Node 0 stands for any node.
  template <class T, class Begin>
  void call(Begin begin, Then<T> then, uint64_t node_id = 0) {
    auto pending = std::make_shared<Pending<T>>(*this, std::move(then));
    std::vector<uint64_t> serving = machines_.serving();
    if (node_id != 0) std::erase_if(serving, [node_id](uint64_t id) { return id != node_id; });
    if (serving.empty()) return;
    SimNode& node = machines_.node(serving[random_.below(serving.size())]);
    const auto worker = static_cast<uint32_t>(random_.below(node.settings().workers));
    node.host().executor(worker).post([&node, worker, pending, begin = std::move(begin)] {
      begin(node.router(worker), [pending](keyspace::Routed<T> reply) { pending->end(reply); });
    });
  }

 private:
  /// Only tasks of the process own it, so it ends with that process.
  template <class T>
  class Pending {
   public:
    Pending(RouterCalls& calls, Then<T> then)
        : machines_(calls.machines_),
          owner_(calls.lifetime_.watch()),
          delay_ns_(++calls.calls_),
          then_(std::move(then)) {}
    Pending(const Pending&) = delete;
    Pending& operator=(const Pending&) = delete;
    ~Pending() {
      if (then_) end({{service::Error{StatusCode::kUnknownOutcome, "the process has ended"}}});
    }

    void end(const keyspace::Routed<T>& reply) {
      if (owner_.ended()) return;
      if (!then_) return machines_.violate("TWICE: a router calls a callback again");
      // The client continues outside of the node's tasks. A process that ends destroys its calls in
      // any order, so each has a delay of its own.
      machines_.later(delay_ns_, [then = std::exchange(then_, nullptr), copy = detached(reply)] {
        then(copy);
      });
    }

   private:
    static keyspace::Routed<T> detached(keyspace::Routed<T> reply) {
      // A charge belongs to the budget of its node.
      if constexpr (requires(T answer) { answer.charge; }) {
        if (reply.is_ok()) std::get<T>(reply.result).charge.reset();
      }
      if constexpr (requires(T answer) { answer.charges; }) {
        if (reply.is_ok()) std::get<T>(reply.result).charges.clear();
      }
      return reply;
    }

    Machines& machines_;
    const Lifetime::Watch owner_;
    const int64_t delay_ns_;
    Then<T> then_;
  };

  Machines& machines_;
  Prng& random_;
  int64_t calls_ = 0;
  Lifetime lifetime_;
};

}  // namespace multiraft::sim
