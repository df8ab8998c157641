#pragma once
// Sends requests to a cluster: decides which server to ask, which one next, and what may be sent
// again (multiraft/client.h has the rules).

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/access.h"
#include "client/address_order.h"
#include "client/attempt.h"
#include "client/cluster_time.h"
#include "client/hedge_timer.h"
#include "client/policy.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

/// Used on its executor's thread. One call at a time. The destructor ends a call without calling
/// its callback.
class Caller {
 public:
  using Times = client::Times;
  using Done = Callback<void(Result<Response>)>;

  /// Needs at least one endpoint.
  Caller(env::Environment& env, env::Executor& executor, Access access, Times times);
  ~Caller();
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  void call(Request request, BodySink sink, Done done);

 private:
  static constexpr uint32_t kRedirectsMax = 5;
  static constexpr size_t kHeavyBodyBytes = 64 * 1024;

  /// An attempt that has not ended, and the state of the round when it began.
  struct OpenAttempt {
    std::unique_ptr<Attempt> attempt;
    std::string target;
    Position position;  ///< That was asked, or that has sent the redirect.
    bool is_redirected = false;
  };

  void choose_random_endpoint();
  void begin(Request request, BodySink sink, Done done);
  void set_first_attempt();
  int64_t time_left() const;
  int64_t time_to_retry() const;
  void begin_round();
  void ask_endpoint();
  size_t address_count() const { return context_.access.address_count(); }
  void ask(const Destination& to);
  bool deliver(const Attempt* attempt, const Response& head, std::string_view bytes);
  bool is_safe_at_any_time() const;
  bool may_start_new_rounds() const;
  bool hedge(bool is_down);
  void cancel_timer();
  void on_attempt_ended(const Attempt* attempt, Result<Response> result);
  void note_visit(const OpenAttempt& ended, const Result<Response>& result);
  void note_service(const OpenAttempt& winner, const Response& response);
  void note_overtaken(const Attempt& winner);
  void on_slow_result(OpenAttempt& slow, Result<Response> result);
  void on_failure(const Attempt& attempt, const Status& status);
  policy::Reaction react_to(const Attempt& attempt, const Response& response) const;
  void on_response(const Attempt& attempt, Response response);
  void on_no_response(const Attempt& attempt, const std::string& why);
  void follow_redirect(Response response);
  bool stop_following_redirects();
  void note_failure(const env::Address& failed, const std::string& why);
  void ask_next(const env::Address& failed, const std::string& why);
  void end_round(Status failure);
  void prefer_next();
  void on_deferral(Response response);
  int64_t pause_after(const Result<Response>& result) const;
  void ask_again_later(Result<Response> otherwise);
  void give_up(Result<Response> result);
  void finish(Result<Response> result);

  AttemptContext context_;
  const std::vector<env::Address>& endpoints_ = context_.access.endpoints;
  AddressOrder order_{context_.access, context_.env.clock()};
  Position preferred_;  ///< The address that answered last, or the one after a failure.
  bool wants_random_endpoint_ =
      context_.access.starts_at_random && context_.access.may_have_alternatives();
  bool wants_forwarding_ = false;     ///< The target of a redirect could not be reached.
  bool has_met_old_release_ = false;  ///< Its time is known, but writes must still probe.
  int64_t last_response_ns_ = 0;      ///< How long the last attempt with a response has taken.
  ClusterTime cluster_time_{context_.env.clock()};
  Link idle_;

  // -- About the current call.
  std::vector<OpenAttempt> open_;     ///< The oldest first.
  const Attempt* current_ = nullptr;  ///< The one of them whose result decides the next step.
  HedgeTimer hedge_timer_;
  uint32_t hedges_ = 0;
  bool is_worth_another_round_ = false;  ///< In this round a server was reached, but has failed.
  bool has_met_suspect_ = false;         ///< In this round, as in ClusterPin::is_suspect().
  Request request_;
  std::string target_;  ///< The original target; request_.target may be changed by redirects.
  BodySink sink_;
  bool is_streaming_ = false;  ///< The sink has got its first bytes.
  Done done_;
  env::MonotonicTime deadline_;
  bool is_repeatable_ = false;
  bool sets_first_attempt_ = false;  ///< The client chooses the Idempotency-Time.
  std::string doubt_;  ///< Not empty once an attempt of a write may have been applied: why.
  std::optional<Response> refusal_;   ///< Of this round; the result if no endpoint does better.
  std::optional<Response> deferral_;  ///< The last answer that has asked to try again later.
  size_t endpoints_given_up_ = 0;     ///< In all rounds of this call.
  uint32_t redirects_ = 0;
  bool redirected_ = false;    ///< The server being asked is none of endpoints_.
  size_t asked_in_round_ = 0;  ///< Number of endpoints that have failed or are slow.
  std::string failures_;       ///< Errors of this round, by endpoint.
  uint32_t pauses_ = 0;
  env::TimerId timer_ = 0;  ///< Ends a pause.
};

}  // namespace multiraft::client
