#pragma once
// Clients that watch keys of the sharded keyspace while its ranges split, merge and move. Each
// opens a merged watch on any node, and now and then goes on from its last position on another one.
// It must get each change of each key once and in order, or learn that the history is gone.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "change_judge.h"
#include "keyspace/watch/watches.h"
#include "machines.h"

namespace multiraft::sim {

class KeyWatchers {
 public:
  KeyWatchers(Machines& machines, const Settings& settings);

  void begin();
  /// From now on they keep their streams.
  void calm_down() { is_calm_ = true; }
  /// They close their streams. Call it from outside of the scheduler's tasks.
  void end();
  /// The process is gone, and with it its streams.
  void process_ended(uint64_t node);
  /// True if every client has every change so far; otherwise `missing` says which it lacks.
  bool caught_up(std::string& missing) const;

 private:
  struct Client {
    keyspace::WatchSpec spec;  ///< With the position of the last progress.
    std::optional<ChangeJudge> judge;
    uint64_t node = 0;  ///< 0: it is not connected.
    uint32_t worker = 0;
    uint64_t attempt = 0;  ///< Callbacks of earlier ones are ignored.
    std::unique_ptr<keyspace::ChangeStream> stream;
  };

  void connect_later(Client& client);
  void connect(Client& client);
  void leave_later(Client& client);
  // On the worker of the client's node.
  void opened(Client& client, service::Reply<std::unique_ptr<keyspace::ChangeStream>> reply);
  void read(Client& client);
  void failed(Client& client, const service::Error& error);
  void violate(const Client& client, const std::string& wrong);

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  std::deque<Client> clients_;
  bool is_calm_ = false;
  bool has_ended_ = false;
};

}  // namespace multiraft::sim
