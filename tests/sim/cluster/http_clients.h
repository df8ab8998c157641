#pragma once
// The HTTP connections of all clients. They share them as the threads of a program do, so requests
// of different clients are pipelined behind each other, and behind probes, watches and backups.
// Each response is judged against the credential of its request.

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "credentials.h"
#include "http_connection.h"
#include "machines.h"

namespace multiraft::sim {

class HttpClients {
 public:
  explicit HttpClients(Machines& machines);
  ~HttpClients();

  // -- Credentials. They live as long as this object.
  /// Without users, it has no token.
  const Credential& admin() const { return credentials_.front(); }
  Credential& add(Credential credential);
  /// The credential for the next request of a client. nullptr: it calls the router directly.
  const Credential* draw_credential(bool must_be_rightful);

  /// Sends the request on any connection, with random manners and a random time limit. If it must
  /// be refused and gets no response, HttpResult::may_be_executed is false.
  void send(uint64_t node, const Credential& credential, Needs needs, HttpCall call);
  /// Sends it as it is, on a new connection that does not misbehave.
  void send_alone(uint64_t node, const Credential& credential, Needs needs, HttpCall call);
  /// A watch of all keys that lasts at most this long.
  static HttpCall watch(int64_t ns);

  void process_ended(uint64_t node);
  void check_deadlines();
  /// Closes all connections whose clients have not vanished. No client uses HTTP afterwards.
  void end();
  /// True if no node holds a connection or memory for requests. Otherwise `missing` says which
  /// does.
  bool are_released(std::string& missing);

 private:
  HttpConnection& connect(uint64_t node, const Credential& credential, HttpManners manners);
  HttpConnection& choose_connection(uint64_t node, const Credential& credential);
  void send_prelude(HttpConnection& connection, const Credential& credential);
  void send_on(HttpConnection& connection, const Credential& credential, Needs needs,
               HttpCall call);

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  env::SimExecutor executor_;
  HttpManners manners_;
  bool has_ended_ = false;
  std::deque<Credential> credentials_;
  std::deque<HttpConnection> connections_;
  std::vector<HttpConnection*> shared_;  ///< Those on which send() may pipeline.
};

}  // namespace multiraft::sim
