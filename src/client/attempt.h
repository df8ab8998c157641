#pragma once
// One request to one address. Its response counts only if it belongs to this request and comes
// from the client's cluster.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "base/lifetime.h"
#include "base/mutex.h"
#include "client/access.h"
#include "client/address_state.h"
#include "client/connection.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

struct Times {
  int64_t connect_ns = 2 * env::kSecond;
  int64_t call_ns = 15 * env::kSecond;
  int64_t silence_ns = 30 * env::kSecond;
};

/// What all attempts of one caller share.
class AttemptContext {
 public:
  AttemptContext(env::Environment& environment, env::Executor& thread, Access way, Times limits);
  ~AttemptContext();
  AttemptContext(const AttemptContext&) = delete;
  AttemptContext& operator=(const AttemptContext&) = delete;

  /// Valid until the next call.
  AddressState& state_of(const Destination& to);
  /// Calls `done` on the executor's thread with the address to connect to, perhaps at once.
  void resolve(const Destination& to, Callback<void(Result<env::Address>)> done);
  std::string next_request_id();

  env::Environment& env;
  env::Executor& executor;
  const Access access;
  const Times times;

 private:
  /// A lookup may end after the executor.
  struct Inbox {
    Mutex mutex;
    bool is_open MR_GUARDED_BY(mutex) = true;
  };

  const std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>();
  const std::string id_prefix_;
  uint64_t ids_ = 0;
  std::map<std::tuple<std::string, uint16_t, std::optional<size_t>>, AddressState> states_;
};

/// A connection that passes from one attempt to the next.
struct Link {
  std::unique_ptr<Connection> connection;
  Destination to;
  std::shared_ptr<security::ClientNetwork> tls;  ///< That has opened it; null for plain HTTP.
};

/// Used on the executor's thread. The destructor ends the attempt without calling a callback;
/// `done` itself may destroy the attempt.
class Attempt {
 public:
  enum class Kind : uint8_t {
    kAuthenticated,  ///< Adds the client's token, unless the request has its own.
    kAnonymous,      ///< Sends no Authorization, not even that of the request.
    kProbe,          ///< Anonymous, and sent to a node of any cluster.
  };
  struct Events {
    /// kUnavailable: the request has not arrived. kUnknownOutcome: it may have arrived.
    /// kWrongNode: the address leads to another cluster.
    Callback<void(Result<Response>)> done;
    /// A request starts on its way, so that silent_since() has a value. May be null.
    std::function<void()> on_sent{};
    /// As a BodySink, with the head of the response. May be null.
    std::function<bool(const Response& head, std::string_view bytes)> sink{};
  };

  Attempt(AttemptContext& context, Destination to, Request request, Kind kind,
          env::MonotonicTime deadline);
  ~Attempt();
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  /// Uses `idle` if it is still good, and leads to the same address.
  void start(Link idle, Events events);

  const Destination& destination() const { return to_; }
  const env::Address& address() const { return to_.address; }
  env::MonotonicTime started_at() const { return started_at_; }
  /// True once the request itself has begun to be written.
  bool is_sent() const { return is_sent_; }
  bool is_connected() const { return link_.connection != nullptr; }
  /// Since when no bytes have moved. Nullopt once the response has begun.
  std::optional<env::MonotonicTime> silent_since() const;

  // -- After `done`.
  /// The connection, for the next attempt.
  Link take_link() { return std::move(link_); }
  /// True if the sink got a part of the response, so that the request must not be repeated.
  bool has_delivered() const { return has_delivered_; }
  /// True if a server was reached, and the same failure need not occur again.
  bool is_transient() const { return is_transient_; }
  /// True if the request had no effect, and what has made it fail has just been corrected.
  bool should_repeat() const { return should_repeat_; }

 private:
  enum class Origin : uint8_t { kOurs, kOtherRequest, kOtherCluster };
  using Handler = void (Attempt::*)(Result<Response>);

  void exchange(Request request, Handler handler);
  void connect(Request request, Handler handler);
  void cancel_timer();
  void on_liveness(Result<Response> response);
  void send_request();
  bool take_bytes(std::string_view bytes);
  void on_response(Result<Response> response);
  void on_id_probe(Result<Response> response);
  Origin origin_of(const Response& head);
  bool has_other_id(const Response& head) const;
  bool accept_cluster(std::string_view id);
  void authorize(Request& request) const;
  bool have_credentials_changed() const;
  void fail_unsent(const std::string& why);
  void fail_in_other_cluster();
  void finish(Result<Response> result);

  AttemptContext& context_;
  const Destination to_;
  const Kind kind_;
  const env::MonotonicTime deadline_;
  const env::MonotonicTime started_at_;
  Request request_;
  Events events_;
  CredentialFiles::Loaded credentials_;
  Link link_;
  env::MonotonicTime connecting_since_;
  env::MonotonicTime sent_at_;
  std::string request_id_;        ///< Of the current exchange. Empty if the request has its own.
  std::optional<Origin> origin_;  ///< Of the response to the request, once that has a head.
  std::optional<Response> held_;  ///< A response with another id, while a probe finds out why.
  std::string other_cluster_;
  bool is_read_ = false;
  bool is_sent_ = false;
  bool has_delivered_ = false;
  bool is_transient_ = false;
  bool should_repeat_ = false;
  env::TimerId timer_ = 0;
  Lifetime lifetime_;  ///< Connecting cannot be cancelled.
};

}  // namespace multiraft::client
