#pragma once
// Listens to everything that the nodes send each other, and damages some of it on request.

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/prng.h"
#include "env/sim/sim_network.h"
#include "raft/conf_change.h"
#include "wire/messages.h"

namespace multiraft::sim {

struct ProposedChange {
  GroupId group;
  ReplicaId leader;
  Term term;
  LogIndex index;
  raft::ConfChange change;
};
/// The change of the configuration in this message, if its sender has proposed it in this term and
/// has not committed it yet.
std::optional<ProposedChange> proposed_change(const wire::GroupMessage& sent);

class Wiretap {
 public:
  using OnMessage = std::function<void(const wire::GroupMessage&)>;
  using OnRequest = std::function<void(const std::string& host, const wire::Request&)>;

  /// The callbacks see each Raft message and each request as it was sent, before any damage.
  Wiretap(env::SimNetwork& network, uint64_t seed, OnMessage on_message, OnRequest on_request);
  ~Wiretap();

  /// The network flips a bit in one of the next writes.
  void flip_bit_on_the_wire() { ++wire_flips_; }
  /// A bit of the next command flips in the memory of its sender, before the checksum of the frame
  /// is computed (trap 38).
  void flip_bit_in_memory() { ++memory_flips_; }
  /// Calls `notice` with the size of each write to a stream.
  void at_each_write(std::function<void(size_t)> notice) { on_write_ = std::move(notice); }
  /// Calls `notice` once, when the next snapshot stream begins.
  void at_next_snapshot(std::function<void(const wire::SnapshotHeader&)> notice) {
    on_snapshot_ = std::move(notice);
  }
  /// Calls `notice` once, when the next Raft message is sent that `matches`. Null: never.
  void at_next_message(std::function<bool(const wire::GroupMessage&)> matches,
                       std::function<void()> notice) {
    matches_ = std::move(matches);
    on_match_ = std::move(notice);
  }

 private:
  void listen(const std::string& host, std::span<char> bytes);
  void listen_to_batch(const std::string& host, std::span<char> frame);
  void damage_command(std::span<char> frame, std::string_view command);
  void flip(std::span<char> bytes);

  env::SimNetwork& network_;
  Prng random_;
  const OnMessage on_message_;
  const OnRequest on_request_;
  std::function<void(size_t)> on_write_;
  std::function<void(const wire::SnapshotHeader&)> on_snapshot_;
  std::function<bool(const wire::GroupMessage&)> matches_;
  std::function<void()> on_match_;
  uint64_t wire_flips_ = 0;
  uint64_t memory_flips_ = 0;
};

}  // namespace multiraft::sim
