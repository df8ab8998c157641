#pragma once
// Clients that follow one key each while its range splits and merges. Each asks any node for the
// changes after its position, again and again. It must get each change once and in order, or
// learn that the history is gone.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machines.h"

namespace multiraft::sim {

class KeyWatchers {
 public:
  KeyWatchers(Machines& machines, const Settings& settings);

  void begin();
  void end() { over_ = true; }

 private:
  struct Client {
    std::string key;
    std::optional<kv::Revision> position = {};
    uint64_t attempt = 0;  ///< Answers to earlier ones are ignored.
    int refusals = 0;      ///< In a row.
  };

  void ask(Client& client);
  void take(Client& client, service::Reply<service::WatchAnswer> reply);

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  std::vector<Client> clients_;
  bool over_ = false;
};

}  // namespace multiraft::sim
