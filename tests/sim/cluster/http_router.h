#pragma once
// The calls of keyspace::Router, as HTTP requests to one node. Responses are turned back into the
// router's replies, so the same judges see them.

#include <cstdint>
#include <string>
#include <vector>

#include "http_clients.h"
#include "keyspace/router.h"

namespace multiraft::sim {

/// What a client keeps between the pages or the attempts of one request.
struct HttpSession {
  const Credential* credential = nullptr;
  std::string page_token{};
};

/// Makes one call. The session must live until its callback, but this object need not.
class HttpRouter {
 public:
  template <class T>
  using Done = keyspace::Router::Done<T>;
  struct Caller {
    uint64_t first_attempt_ms = 0;
  };

  /// `is_retry`: an earlier attempt may have been applied.
  HttpRouter(Machines& machines, HttpClients& clients, uint64_t node, HttpSession& session,
             bool is_retry)
      : machines_(machines),
        clients_(clients),
        node_(node),
        session_(session),
        is_retry_(is_retry) {}

  static Caller local_caller() { return {}; }
  uint64_t time_for_retries_ms() const;

  void read(Caller, const std::string& key, host::ReadMode mode, Done<service::ReadAnswer> done);
  void scan(Caller, const service::ScanQuery& query, host::ReadMode mode,
            Done<service::ScanAnswer> done);
  /// The replayed response to a delete has no revision.
  void write(Caller caller, const std::string& key, SharedBytes command,
             Done<service::WriteAnswer> done);
  void erase(Caller caller, const std::string& start, const std::string& end,
             const std::string& token, Done<keyspace::EraseAnswer> done);
  /// The results of deletes have no revisions, here and in a batch.
  void transact(Caller caller, const kv::Transaction& transaction, Done<service::WriteAnswer> done);
  void batch(Caller, const std::vector<kv::Operation>& operations,
             Callback<void(keyspace::BatchAnswer)> done);

 private:
  std::string idempotency_headers(Caller caller, std::string_view token) const;
  /// `take(response)` returns the value of the reply, or nullopt if the response is an error.
  template <class T, class Take>
  void send(Needs needs, HttpCall call, Take take, Done<T> done);

  Machines& machines_;
  HttpClients& clients_;
  const uint64_t node_;
  HttpSession& session_;
  const bool is_retry_;
};

}  // namespace multiraft::sim
