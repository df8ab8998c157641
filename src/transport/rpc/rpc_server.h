#pragma once
// Receives requests sent with Transport::call(), each on a connection of its own.

#include <absl/container/flat_hash_map.h>

#include <memory>

#include "env/network.h"
#include "transport/connection/connection_limits.h"
#include "transport/connection/open_set.h"
#include "transport/context.h"
#include "wire/handshake.h"

namespace multiraft::transport {

/// On worker 0's thread. Each request gets a new id and is passed to worker 0's receiver. The
/// response with that id goes back on the same connection, because the sender may not have an
/// address yet.
class RpcServer final : public std::enable_shared_from_this<RpcServer> {
 public:
  explicit RpcServer(std::shared_ptr<Context> context);
  ~RpcServer();

  /// `known` is true if the caller is a node of the cluster. Others may ask to join; their requests
  /// seem to come from node 0.
  void adopt(const wire::Hello& hello, std::unique_ptr<env::Stream> stream, bool known);
  /// False if nobody waits for the response any more.
  bool answer(NodeId to, wire::Response response);
  void close();

 private:
  class Caller;

  void gone(Caller& caller);

  const std::shared_ptr<Context> context_;
  OpenSet<Caller> callers_;
  absl::flat_hash_map<uint64_t, Caller*> waiting_;  ///< By the new id.
  SourceCount strangers_;                           ///< Callers by address.
  uint64_t next_id_;
  bool closed_ = false;
};

}  // namespace multiraft::transport
