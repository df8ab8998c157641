#pragma once
// Takes one request to one range or explicit group, wherever that is. Every verb of the router is
// made of such calls.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "admission/quota.h"
#include "base/counter.h"
#include "base/lifetime.h"
#include "keyspace/history/blocker_endings.h"
#include "keyspace/history/ledger_cache.h"
#include "keyspace/history/pin_batches.h"
#include "keyspace/route_cache.h"
#include "keyspace/router.h"
#include "keyspace/txn/forgets.h"
#include "keyspace/txn/recent_ranges.h"
#include "service/authorization.h"

namespace multiraft::keyspace {

/// A call goes in rounds: find the range; try it here; ask its members one after the other; pause.
/// The router's contract holds for it.
class RangeCaller : public RouterContext {
 public:
  using Done = Callback<void(RangeReply)>;

  /// What is repeated after a pause.
  enum class Repeat : uint8_t {
    kNothing,
    kUnreached,  ///< A call that no member has taken, but none whose keys have moved.
    kAll,
  };
  /// The node that has forwarded a request repeats it, with all that it has learned by then.
  static Repeat repeat_for(const Caller& caller) {
    return caller.forwarded ? Repeat::kNothing : Repeat::kAll;
  }

  RangeCaller(const RouterContext& context, const RouterOptions& the_options);
  ~RangeCaller();

  /// A write of a client goes through call_once() (exactly_once.h) instead.
  void call(const Caller& caller, RangeRequest request, Repeat repeat, Done done);
  /// For the attempts of a request, which end at its deadline.
  Retry retry_for(const admission::Account& account) const;
  /// Runs `task` after the next pause of `retry`, or at stop(). False if it is time to give up.
  bool pause(Retry& retry, Task task);
  /// Runs `task` after this time, or at stop().
  void later(int64_t ns, Task task);
  /// A number that no other router uses, now or after a restart.
  uint64_t new_number() { return options.random + next_id_++; }
  void stop();
  bool is_stopped() const { return lifetime_.ended(); }

  const RouterOptions options;
  Counter forwards;
  Counter retries;
  Forgets forgets{*this};
  BlockerEndings blockers{*this};
  LedgerCache ledgers{*this};
  /// For each home range, when the first decide step was sent since it last responded.
  std::map<GroupId, env::MonotonicTime> awaited_homes;
  RecentRanges recent;
  size_t large_sweeps = 0;  ///< Calls of send_span_commands() with many ranges that are running.

 private:
  struct Call;
  using CallPtr = std::unique_ptr<Call>;
  /// The calls that wait for one node.
  struct Load {
    explicit Load(const RouterOptions& limits);

    admission::Quota requests;
    admission::Quota bytes;
    admission::Quota pins;  ///< Apart, so that the writes of a tenant cannot crowd out its backup.
  };

  void begin_round(CallPtr call);
  void answered_here(CallPtr call, RangeReply reply);
  void forward(CallPtr call, const std::vector<service::MemberAddress>& members);
  void ask_next(CallPtr call);
  /// False if too many calls of this tenant wait for the member.
  bool take_places(Call& call, NodeId member);
  void send(CallPtr call, NodeId member);
  void ask_on_wire(Call& call, const RangeRequest& request,
                   Callback<void(Result<RangeReply>)> done);
  /// Null if the call has been given up.
  CallPtr take_waiting(uint64_t id);
  void answered_there(CallPtr call, RangeReply reply);
  /// The member has not responded. `why` is kUnknownOutcome if the request may have arrived, and
  /// any other code if it has not.
  void lost(CallPtr call, const Status& why);
  static bool may_resend(const Call& call, const service::Error& error);
  void resend(CallPtr call, RangeReply reply);
  void refused(CallPtr call, RangeReply reply);
  /// No member has served the call, and none is left to ask.
  void end_members(CallPtr call);
  void end_round(CallPtr call);
  void look_for_silence_later();
  void leave_silent_nodes();
  void retry_after(int64_t pause_ns, Task task);
  void finish(CallPtr call, RangeReply reply);
  void fail(CallPtr call, service::Error error);

  RouteCache routes_;
  PinBatches pin_batches_{*this};
  uint64_t next_id_ = 1;
  // -- Ordered, so that a simulation is repeatable.
  std::map<uint64_t, CallPtr> waiting_;  ///< For another node.
  std::map<uint64_t, Task> paused_;
  std::map<NodeId, Load> loads_;
  bool looks_for_silence_ = false;
  Lifetime lifetime_;  ///< Ends with stop().
};

/// The reply to a request whose sender has gone.
service::Error abandoned_error();

inline RangeReply failed_reply(service::Error error) { return {{{std::move(error)}}, {}}; }

/// What a request for several ranges keeps until it is answered.
struct RequestScope {
  RangeCaller& ranges;
  Caller caller;

  bool has_ended() const { return caller.account.has_ended(); }
};

/// The reply with its answer, or its error, as a T.
template <class T>
Routed<T> reply_as(RangeReply&& reply) {
  if (reply.is_ok()) {
    return {{std::get<T>(std::get<RangeAnswer>(std::move(reply.result))), reply.position},
            std::move(reply.range)};
  }
  return {{std::get<service::Error>(std::move(reply.result)), reply.position},
          std::move(reply.range)};
}

/// For a reply to a write that is ok.
inline const kv::Outcome& outcome_of(const RangeReply& reply) {
  return std::get<service::WriteAnswer>(reply.value()).outcome;
}

}  // namespace multiraft::keyspace
