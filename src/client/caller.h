#pragma once
// Sends requests to a cluster: decides which server to ask, which one next, and what may be sent
// again (multiraft/client.h has the rules).

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "base/lifetime.h"
#include "client/access.h"
#include "client/cluster_time.h"
#include "client/connection.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

/// Used on its executor's thread. One call at a time. The destructor ends a call without calling
/// its callback.
class Caller {
 public:
  struct Times {
    int64_t connect_ns = 2 * env::kSecond;
    int64_t call_ns = 15 * env::kSecond;
    int64_t silence_ns = 30 * env::kSecond;
  };
  using Done = Callback<void(Result<Response>)>;

  /// Needs at least one endpoint.
  Caller(env::Environment& env, env::Executor& executor, std::vector<env::Address> endpoints,
         Times times, Credentials credentials = {});
  ~Caller();
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  void call(Request request, BodySink sink, Done done);

 private:
  static constexpr uint32_t kRedirectsMax = 5;
  /// However many endpoints there are, an attempt gets at least this part of the time left.
  static constexpr size_t kSharesMax = 3;
  /// An attempt that has all the time left is hedged after this part of the call's time.
  static constexpr int64_t kHedgesPerCall = 6;
  static constexpr int64_t kPauseMinNs = 50 * env::kMillisecond;
  static constexpr int64_t kPauseMaxNs = 1 * env::kSecond;

  void begin(Request request, BodySink sink, Done done);
  void set_first_attempt();
  int64_t time_left() const;
  int64_t attempt_ns() const;
  void begin_round();
  void ask(const env::Address& address);
  void set_authorization(const env::Address& address);
  void send();
  bool may_start_new_rounds() const;
  void hedge_later();
  void cancel_timer();
  void on_slow_answer(const Connection* connection, Result<Response> response);
  void on_answer(Result<Response> response);
  void on_no_answer(const std::string& why);
  void follow_redirect(Response response);
  bool stop_following_redirects();
  void ask_next(const env::Address& failed, std::string why);
  void prefer_next();
  void on_deferral(Response response);
  void ask_again_later(int64_t pause_min_ns, Result<Response> otherwise);
  void finish(Result<Response> result);

  env::Environment& env_;
  env::Executor& executor_;
  const std::vector<env::Address> endpoints_;
  const Times times_;
  const Credentials credentials_;
  size_t preferred_ = 0;           ///< The endpoint that answered last, or the one after a failure.
  bool wants_forwarding_ = false;  ///< The target of a redirect could not be reached.

  int64_t slow_response_ns_ = 0;  ///< How long the last slow attempt has taken, if it was final.

  ClusterTime cluster_time_{env_.clock()};

  std::unique_ptr<Connection> connection_;
  env::Address connected_to_;

  /// An attempt that still waits for its response, while a later one is in progress.
  struct SlowAttempt {
    std::unique_ptr<Connection> connection;
    env::Address address;
    env::MonotonicTime sent_at;
  };

  // -- About the current call.
  std::vector<SlowAttempt> slow_attempts_;
  uint64_t calls_finished_ = 0;
  bool is_worth_another_round_ = false;  ///< In this round a server was reached, but has failed.
  Request request_;
  std::string target_;  ///< The original target; request_.target may be changed by redirects.
  std::string authorization_;  ///< In request_ only while an endpoint is asked; or empty.
  BodySink sink_;
  Done done_;
  env::MonotonicTime deadline_;
  bool is_repeatable_ = false;
  bool sets_first_attempt_ = false;  ///< The client chooses the Idempotency-Time.
  std::string doubt_;  ///< Not empty once an attempt of a write may have been applied: why.
  std::optional<Response> refusal_;   ///< Of this round; the result if no endpoint does better.
  std::optional<Response> deferral_;  ///< The last answer that has asked to try again later.
  env::MonotonicTime sent_at_;        ///< Of the last attempt.
  size_t endpoints_given_up_ = 0;     ///< In all rounds of this call.
  uint32_t redirects_ = 0;
  bool redirected_ = false;    ///< The server being asked is none of endpoints_.
  size_t asked_in_round_ = 0;  ///< Number of endpoints that have failed.
  std::string failures_;       ///< Errors of this round, by endpoint.
  Backoff backoff_{kPauseMinNs, kPauseMaxNs};
  env::TimerId timer_ = 0;
  Lifetime lifetime_;  ///< A connection attempt cannot be cancelled.
};

}  // namespace multiraft::client
