#pragma once
// Clients that watch the keys of a group through any running node. Whatever happens to the nodes,
// each client must receive every change exactly once and in log order.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "machines.h"
#include "service/watch/watch.h"

namespace multiraft::sim {

class Watchers {
 public:
  Watchers(Machines& machines, uint64_t seed);
  ~Watchers();

  /// Starts one client for each group.
  void begin(const std::vector<GroupId>& groups);
  /// The process ended, and its connections with it.
  void process_ended(uint64_t node);
  /// True if every client has received all changes; otherwise `missing` names one that has not.
  bool caught_up(const registry::RegistryView& registry, std::string& missing) const;

 private:
  struct Client {
    GroupId group;
    uint64_t node = 0;     ///< 0: not connected.
    uint64_t attempt = 0;  ///< Number of the connection. Answers to earlier ones are dropped.
    /// Log index after which to continue. Empty: only new changes.
    std::optional<LogIndex> from;
    size_t next = 0;  ///< Position of the next expected change in the group's model.
    std::unique_ptr<service::Watch> watch;
  };

  void connect(size_t number);
  void connect_later(size_t number);
  void start(size_t number, LogIndex applied, std::shared_ptr<service::GroupFeed> feed);
  void take(size_t number);
  void judge(Client& client, const service::Watch::Batch& batch);
  /// Runs `task` on the clients' thread, unless the client has reconnected by then.
  void post(size_t number, std::function<void()> task);

  Machines& machines_;
  Prng random_;
  env::SimExecutor executor_;
  std::vector<Client> clients_;
};

}  // namespace multiraft::sim
