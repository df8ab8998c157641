#pragma once
// Sends the HTTP requests of operators to other nodes, unless they are redirected. Requests for
// keys go through the router instead.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "admission/quota.h"
#include "base/counter.h"
#include "base/lifetime.h"
#include "base/memory_budget.h"
#include "client/connection.h"
#include "env/env.h"
#include "http/exchange.h"
#include "http/message.h"
#include "keyspace/router.h"
#include "rest/remote_stream.h"

namespace multiraft::rest {

/// Removes a parameter such as "forward=1" from a target. False if it is absent; then `rest` is
/// empty.
bool take_parameter(std::string_view target, std::string_view parameter, std::string& rest);

/// Builds the request to be sent to the other node.
std::shared_ptr<client::Request> request_to_forward(const http::RequestHead& head,
                                                    std::string target, std::string_view body,
                                                    std::string_view request_id);

/// One per worker, used on its thread. Keeps idle connections for a moment, because requests for
/// the same group often follow each other.
class Forwarder {
 public:
  using Done = Callback<void(Result<client::Response>)>;

  /// `connections_max`: to each other node. More requests wait for a free one.
  Forwarder(env::Environment& env, env::Executor& executor, const keyspace::Peers& peers,
            size_t connections_max)
      : env_(env), executor_(executor), peers_(peers), connections_max_(connections_max) {}

  /// Sends the request to the first of `servers` (URLs) that can be reached. kUnavailable: none was
  /// reached; kUnknownOutcome: the request was sent but no answer came; kOverloaded: not enough
  /// memory in `account` for the answer, which is counted there until `done` gets it, or the server
  /// answers too slowly for all who ask it.
  void ask(admission::Account account, std::vector<std::string> servers,
           std::shared_ptr<const client::Request> request, Done done);
  /// Null if too many streams are open. They do not use the connections of ask().
  std::unique_ptr<RemoteStream> open_stream(const admission::Account& account,
                                            RemoteStream::Options options);
  /// Keeps a request that waits for streams alive, until release() or stop().
  void hold(std::shared_ptr<void> request) { held_.insert(std::move(request)); }
  void release(const std::shared_ptr<void>& request) { held_.erase(request); }
  /// Runs `task` later, unless stop() is called before.
  void after(int64_t ns, Task task);
  /// Pending requests get no answer any more.
  void stop();

  Counter forwards;  ///< Without those that the router counts.

 private:
  struct Call {
    explicit Call(admission::Account payer) : account(std::move(payer)) {}

    admission::Account account;
    std::vector<std::string> servers;
    std::shared_ptr<const client::Request> request;
    Done done;
    size_t next = 0;  ///< In `servers`.
    std::string host;
    bool waits = false;              ///< For one of the server's connections.
    admission::Quota::Places place;  ///< Among Server::connections.
    std::unique_ptr<client::Connection> connection;
    bool is_reused = false;
    std::string failures;
    // The body of a successful answer, as far as received.
    std::string body;
    std::shared_ptr<const MemoryCharge> charge;
    size_t charged_bytes = 0;
    bool too_long = false;
  };
  struct Idle {
    env::MonotonicTime since;
    std::unique_ptr<client::Connection> connection;
  };

  /// Another node, as far as this worker talks to it.
  struct Server {
    explicit Server(size_t connections_max)
        : connections(connections_max, admission::Resource::kConnections) {}

    std::vector<Idle> idle;        ///< Newest last.
    admission::Quota connections;  ///< Those that are in use.
    std::deque<uint64_t> waiting;
  };

  Server& server_at(const std::string& host);
  int64_t connect_limit_ns() const;
  void ask_next(uint64_t id);
  void take_place(uint64_t id);
  void give_place_back(Call& call);
  void stop_waiting(uint64_t id);
  void connect(uint64_t id);
  void connected(uint64_t id, Result<std::unique_ptr<env::Stream>> stream);
  void send(uint64_t id);
  /// False if the answer is too long, or if there is no memory for it.
  static bool take(Call& call, std::string_view bytes);
  void answered(uint64_t id, Result<client::Response> response);
  void finish(uint64_t id, Result<client::Response> response);
  std::unique_ptr<client::Connection> take_idle(const std::string& host);
  void keep(const std::string& host, std::unique_ptr<client::Connection> connection);
  void close_idle();

  env::Environment& env_;
  env::Executor& executor_;
  const keyspace::Peers& peers_;
  const size_t connections_max_;
  std::map<uint64_t, Call> calls_;
  uint64_t next_id_ = 1;
  std::map<std::string, Server> servers_;  ///< By "HOST:PORT".
  bool closing_idle_ = false;              ///< close_idle() is scheduled.
  std::set<std::shared_ptr<void>> held_;
  admission::Quota streams_{connections_max_, admission::Resource::kConnections};
  Lifetime lifetime_;
};

/// The counters of all workers, in Prometheus text format. Any thread.
std::string forwarding_metrics(std::span<const keyspace::Router* const> routers,
                               std::span<const Forwarder* const> forwarders);

/// Answers with the response of another node, which came from Forwarder::ask().
void pass_on(http::Exchange& exchange, const Result<client::Response>& response);

}  // namespace multiraft::rest
