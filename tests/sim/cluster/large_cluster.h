#pragma once
// Many nodes with the server's default times in three distant zones. Their workers pay simulated
// time for messages, bytes and commands, so that too much work delays them.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "sim_node.h"
#include "wiretap.h"

namespace multiraft::sim {

inline constexpr int64_t kZoneRoundTripNs = 60 * env::kMillisecond;

class LargeCluster {
 public:
  using Trace = std::function<void(const std::string&)>;

  /// `trace` may be null.
  LargeCluster(uint64_t seed, uint64_t nodes, uint64_t declared_size_factor, Trace trace);

  /// False after a violation, like all functions that let time pass.
  bool found();
  /// Stops the node as SIGTERM does, and waits until its next process is ready.
  bool restart(uint64_t id);

  /// Runs `task(router)` on the first worker of the node.
  template <class Work>
  void on(uint64_t id, Work task) {
    SimNode& target = node(id);
    target.host().executor(0).post(
        [&target, task = std::move(task)]() mutable { task(target.router(0)); });
  }
  /// `tick` runs every 10 ms while time passes.
  void set_tick(std::function<void()> tick) { tick_ = std::move(tick); }
  bool wait(const std::string& what, int64_t limit_ns, const std::function<bool()>& done);
  bool pass(int64_t ns);

  void violate(const std::string& what);
  const std::string& violation() const { return violation_; }
  void say(const std::string& text) const;

  uint64_t size() const { return nodes_.size(); }
  SimNode& node(uint64_t id) { return *nodes_.at(id); }
  env::MonotonicTime now() const { return scheduler_.clock().now(); }
  /// Raft messages and requests between nodes.
  uint64_t messages() const { return messages_; }
  /// The simulated time that all workers have paid.
  int64_t work_ns() const { return work_ns_; }

 private:
  void start(uint64_t id);
  void spend(int64_t ns);
  void count_message();
  void step();

  const Trace trace_;
  mutable env::SimScheduler scheduler_;
  const env::MonotonicTime began_ = scheduler_.clock().now();
  env::SimNetwork network_;
  Wiretap wiretap_;
  NodeWatch watch_;
  std::map<uint64_t, std::unique_ptr<SimNode>> nodes_;
  std::function<void()> tick_;
  std::string violation_;
  uint64_t messages_ = 0;
  int64_t work_ns_ = 0;
};

}  // namespace multiraft::sim
