#pragma once
// The clients that write to a cluster.

#include <cstdint>

#include "scene.h"

namespace multiraft::backup_sim {

/// They write to the cluster of a site from a thread of their own, for as long as this exists.
class Applications {
 public:
  enum class Pace : uint8_t {
    kUsual,  ///< Keys, groups and access change, with some long pauses.
    kBusy,   ///< About two transactions per second.
  };

  Applications(Scene& scene, const Site& site, Pace pace);
  /// Blocks until the thread has ended, but lets no time pass.
  ~Applications();

 private:
  enum class State : uint8_t { kWriting, kStopping, kEnded };

  int64_t choose_pause();
  void write();

  Scene& scene_;
  const Site& site_;
  const Pace pace_;
  Prng random_;
  State state_ = State::kWriting;
};

}  // namespace multiraft::backup_sim
