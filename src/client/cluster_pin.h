#pragma once
// The one cluster that a client may use. An address can lead to another one: through a mistake in
// the endpoints, a reused IP address, or a restore into a new cluster.

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/clock.h"
#include "env/network.h"

namespace multiraft::client {

/// Thread-safe, so that all clients of a program can share it.
class ClusterPin {
 public:
  /// `given_id` is empty if the first cluster that responds is the right one.
  ClusterPin(std::string given_id, const std::vector<env::Address>& endpoints);

  bool is_given() const { return is_given_; }
  /// Empty until a node has named its cluster.
  std::string id() const;
  /// The address whose response has chosen the cluster. None before that, or if the id was given.
  std::optional<env::Address> chosen_at() const;
  /// Records that a node at `address` has named the cluster `id`. False if that is another one.
  bool accept(std::string_view id, const env::Address& address, env::MonotonicTime now);
  /// True if this endpoint has named another cluster, but too briefly to be sure of it. It may be a
  /// proxy with one wrong node among right ones.
  bool is_suspect(const env::Address& endpoint) const;
  /// True if all endpoints keep naming other clusters, so that waiting will not help.
  bool is_replaced() const;
  /// True once a probe has not shown a release that is too old.
  bool is_release_checked() const { return is_release_checked_; }
  void note_release_checked() { is_release_checked_ = true; }
  /// True once the program has found that no other endpoint names another cluster.
  bool is_compared() const { return is_compared_; }
  void note_compared() { is_compared_ = true; }

 private:
  /// The responses that have named other clusters since the last one that named ours.
  struct Mismatches {
    env::Address endpoint;
    uint64_t count = 0;
    env::MonotonicTime first_at{};
    bool are_lasting = false;
  };

  const bool is_given_;
  std::atomic<bool> is_release_checked_{false};
  std::atomic<bool> is_compared_{false};
  mutable Mutex mutex_;
  std::string id_ MR_GUARDED_BY(mutex_);
  std::optional<env::Address> chosen_at_ MR_GUARDED_BY(mutex_);
  std::vector<Mismatches> mismatches_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::client
