#pragma once
// Accepts connections from other nodes and runs the server side of the handshake.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <list>
#include <memory>
#include <vector>

#include "env/network.h"
#include "transport/connection/connection_limits.h"
#include "transport/connection/frame_reader.h"
#include "transport/connection/frame_writer.h"
#include "transport/connection/open_set.h"
#include "transport/context.h"
#include "transport/timer.h"
#include "wire/handshake.h"

namespace multiraft::transport {

/// What this process knows about nodes that connected before. Used to judge the next handshake.
class IncarnationTable {
 public:
  /// Decides whether to accept `hello`, sent in protocol version `version`. The text of an error is
  /// sent to the other side.
  Status judge(const wire::Hello& hello, const Context& context) const;
  /// The handshake was accepted: its incarnation is now the node's current process.
  void note(const wire::Hello& hello);
  void forget(NodeId node);
  /// Adds a node of the cluster with the state directory `state`; an empty `state` allows any.
  void remember(NodeId node, const StateDirId& state);
  /// True if the hello comes from a node added by remember().
  bool knows(const wire::Hello& hello) const;
  /// True if the node has not announced this address before.
  bool is_news(NodeId node, const std::string& raft_address);

 private:
  struct Known {
    uint64_t incarnation = 0;
    std::vector<uint64_t> earlier;  ///< The last few, oldest first.
  };
  struct Member {
    StateDirId state;
    std::string raft_address;  ///< As the node itself announced it.
  };

  absl::flat_hash_map<uint64_t, Known> known_;
  absl::flat_hash_map<uint64_t, Member> members_;
  absl::flat_hash_set<uint64_t> forgotten_;
};

/// Runs on worker 0's thread.
///
///   accept --> PendingHandshake: hello in time --> judge --> reply --> admit(hello, stream)
///                 |  garbage, silence, too many      '--> refusal, end of stream, close
class Acceptor final : public std::enable_shared_from_this<Acceptor> {
 public:
  using Admit = Callback<void(const wire::Hello&, std::unique_ptr<env::Stream>)>;

  Acceptor(std::shared_ptr<Context> context, Admit admit);
  ~Acceptor();

  /// Opens the Raft port. Call once, from any thread.
  Status listen();
  uint16_t port() const { return listener_->port(); }
  IncarnationTable& incarnations() { return incarnations_; }
  void close();

 private:
  class PendingHandshake;

  void accepted(std::unique_ptr<env::Stream> stream);
  /// The oldest unfinished handshake from `source`, or from any address.
  PendingHandshake* oldest(std::string_view source) const;
  void turn_away(PendingHandshake& handshake, std::string_view why);
  void gone(PendingHandshake& handshake);
  void forget_stranger(PendingHandshake& handshake);
  void refused(const Status& why, const std::string& whom);
  void unknown(const wire::Hello& hello, const std::string& remote_address);
  void heard(const wire::Hello& hello);

  const std::shared_ptr<Context> context_;
  Admit admit_;
  IncarnationTable incarnations_;
  std::unique_ptr<env::Listener> listener_;
  OpenSet<PendingHandshake> handshakes_;
  /// Handshakes without an accepted hello, oldest first. Only these are closed to make room.
  std::list<PendingHandshake*> strangers_;
  SourceCount strangers_by_source_;
  ConnectionPlaces places_;
  env::MonotonicTime reported_at_{INT64_MIN / 2};
  env::MonotonicTime unknown_reported_at_{INT64_MIN / 2};
  bool closed_ = false;
};

}  // namespace multiraft::transport
