#include "keyspace/range_caller.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/tagged_fields.h"
#include "keyspace/local_ranges.h"
#include "keyspace/member_choice.h"
#include "keyspace/range_codec.h"
#include "service/patience.h"

namespace multiraft::keyspace {
namespace {

using Kind = RangeRequest::Kind;

/// Another node must respond this long before the deadline, or a quarter of the remaining time if
/// that is less. Otherwise its refusal would arrive too late, and leave the outcome unknown.
constexpr int64_t kReturnTripNs = 500 * env::kMillisecond;

bool changes_something(const RangeRequest& request) {
  if (request.kind == Kind::kTransaction) return request.writes || !request.token.empty();
  if (request.kind == Kind::kPart) return false;
  return request.kind != Kind::kRead && request.kind != Kind::kScan &&
         request.kind != Kind::kChanges;
}

/// True if a second execution has no effect of its own. An idempotency key alone is not enough,
/// because the group may have forgotten it by the time that the request is resent.
bool is_idempotent(const RangeRequest& request) {
  if (request.kind == Kind::kTransaction && !request.writes) return true;
  return request.kind == Kind::kSplit || request.is_span_command() || request.is_stamped() ||
         !changes_something(request);
}

/// Responses of the lock queue have no term, because a leader gives them on its own.
bool shows_majority(const RangeRequest& request, const RangeReply& reply) {
  return reply.is_ok() && reply.position.term &&
         request.options.consistency == service::Consistency::kLinearizable &&
         (!request.part || request.part->action == service::PartRequest::Action::kRead);
}

bool is_forgotten(const RangeReply& reply) {
  const auto* written = std::get_if<service::WriteAnswer>(&reply.value());
  return written != nullptr && written->outcome.code == kv::ResultCode::kForgotten;
}

/// True if the node has not executed the request, and another one may.
bool is_refusal(StatusCode code) {
  return code == StatusCode::kUnavailable || code == StatusCode::kNotLeader ||
         code == StatusCode::kCancelled;
}

/// Counts the values that another node has sent. False if there is no memory for them.
bool charge_answer(const std::shared_ptr<MemoryBudget>& budget, RangeAnswer& answer) {
  const auto take = [&](std::shared_ptr<const MemoryCharge>& charge) {
    const auto* page = std::get_if<service::ScanAnswer>(&answer);
    const size_t bytes =
        value_bytes(answer) + (page ? page->page.items.size() * sizeof(kv::KvItem) : 0);
    if (bytes < kChargedBytesMin) return true;
    charge = MemoryCharge::take(budget, bytes);
    return charge != nullptr;
  };
  if (auto* read = std::get_if<service::ReadAnswer>(&answer)) return take(read->charge);
  if (auto* changes = std::get_if<service::ChangesAnswer>(&answer)) return take(changes->charge);
  if (auto* part = std::get_if<service::PartAnswer>(&answer)) return take(part->charge);
  auto* scanned = std::get_if<service::ScanAnswer>(&answer);
  return scanned == nullptr || take(scanned->charge);
}

/// For host::PeerPatience, in which 0 means that there is no limit.
uint32_t whole_ms(int64_t ns) {
  return static_cast<uint32_t>(std::clamp<int64_t>(ns / env::kMillisecond, 1, UINT32_MAX));
}

service::Error timed_out_error() {
  return {StatusCode::kUnavailable,
          "the time limit of the request has passed before it could be executed: try again"};
}

service::Error stopping_error() {
  return {StatusCode::kUnavailable, "this node is shutting down: ask another one"};
}

}  // namespace

service::Error abandoned_error() {
  return {StatusCode::kCancelled, "nobody waits for the response any more"};
}

struct RangeCaller::Call {
  const Caller caller;
  const RangeRequest request;
  const Repeat repeat;
  Done done;
  Retry retry;
  /// An attempt may have been applied, or may still be.
  bool in_doubt = false;
  /// When it first went to other nodes, if the caller limits its wait for a leader.
  std::optional<env::MonotonicTime> forwarded_at{};
  // -- The present round.
  bool was_refused = false;   ///< A member has responded.
  bool lacks_leader = false;  ///< A member has waited long enough for a leader.
  service::KeyRange range{};
  MemberChoice members{};
  NodeId asked{};
  admission::Quota::Places place{};  ///< In the Load of that node, like `bytes`.
  admission::Quota::Places bytes{};
  RangeReply failure{};  ///< The last one; it is the answer if no attempt follows.
};

RangeCaller::RangeCaller(const RouterContext& context, const RouterOptions& the_options)
    : RouterContext(context), options(the_options) {}

RangeCaller::~RangeCaller() = default;

Retry RangeCaller::retry_for(const admission::Account& account) const {
  Retry retry(options.patience_ns);
  if (const std::optional<env::MonotonicTime> due = account.due()) retry.limit_to(*due);
  return retry;
}

void RangeCaller::call(const Caller& caller, RangeRequest request, Repeat repeat, Done done) {
  Retry retry = retry_for(caller.account);
  // Otherwise a write that has waited for the whole request timeout would wait once more.
  if (request.is_stamped()) (void)retry.has_time(clock.now());
  begin_round(CallPtr(new Call{caller, std::move(request), repeat, std::move(done), retry}));
}

// -- On this node.

void RangeCaller::begin_round(CallPtr call) {
  MR_ASSERT_MSG(!call->in_doubt || is_idempotent(call->request), "a write could be applied twice");
  if (lifetime_.ended()) return fail(std::move(call), stopping_error());
  std::optional<service::KeyRange> range = find_range(service.ranges(), call->request);
  call->range = std::move(range).value_or(service::KeyRange());
  if (!call->range.id) return fail(std::move(call), no_owner_error());
  if (const auto due = call->caller.account.due(); due && *due <= clock.now()) {
    return fail(std::move(call), timed_out_error());
  }
  // A transaction with an idempotency key still goes to the range, which may have applied it before
  // a split and then has its response.
  if (crosses(call->range, call->request) && call->request.token.empty()) {
    return fail(std::move(call), cross_range_error());
  }
  if (!call->caller.forwarded) {
    if (const auto* members = routes_.find(call->range.id, clock)) {
      return forward(std::move(call), *members);
    }
  }
  const Call& attempt = *call;
  execute_here(service, attempt.caller, attempt.range, attempt.request,
               [this, call = std::move(call)](auto answer) mutable {
                 RangeReply reply;
                 reply.position = answer.position;
                 if (answer.is_ok()) {
                   reply.result.emplace<RangeAnswer>(std::get<0>(std::move(answer.result)));
                 } else {
                   reply.result = std::get<1>(std::move(answer.result));
                 }
                 answered_here(std::move(call), std::move(reply));
               });
}

void RangeCaller::answered_here(CallPtr call, RangeReply reply) {
  if (reply.is_ok()) return finish(std::move(call), std::move(reply));
  const service::Error& error = reply.error();
  if (may_resend(*call, error)) return resend(std::move(call), std::move(reply));
  const bool is_split = call->request.kind == Kind::kSplit;
  if (error.code == StatusCode::kWrongNode && !call->caller.forwarded) {
    // Only the leader splits, so a split may be sent away although the range is here.
    if (!is_split && error.reason != service::kAtLeader) {
      const int64_t life_ns = peers.time_limit_ns(RouteCache::kLifeNs, RouteCache::kLifeRoundTrips);
      routes_.add(call->range.id, error.members, clock.now() + life_ns);
    }
    return forward(std::move(call), error.members);
  }
  // The registry names a new range a moment before its replica here exists.
  if (error.is_being_set_up && !call->caller.forwarded) {
    MR_COVERAGE("request waits for a replica that is being set up");
    call->failure = std::move(reply);
    return end_round(std::move(call));
  }
  // A redirect to these members could loop, but a request is forwarded only once.
  const bool is_weak = error.reason == service::kWeakReplica;
  if (!error.members.empty() && !(is_weak ? call->caller.is_node : call->caller.forwarded)) {
    // If no other member responds, this error says more than that.
    if (is_weak) call->failure = reply;
    return forward(std::move(call), error.members);
  }
  // A request whose keys have moved was not applied, so it can be retried. Other refusals are
  // retried only for splits, because the service has already waited for a leader for the rest.
  if (error.reason == service::kRangeMoved || (is_split && is_refusal(error.code))) {
    return refused(std::move(call), std::move(reply));
  }
  finish(std::move(call), std::move(reply));
}

// -- On other nodes.

void RangeCaller::forward(CallPtr call, const std::vector<service::MemberAddress>& members) {
  MR_ASSERT_MSG(!call->caller.is_node, "a request is forwarded twice");
  forwards.add();
  (void)call->retry.has_time(clock.now());
  if (!call->forwarded_at && call->caller.account.leader_wait_ns()) {
    call->forwarded_at = clock.now();
  }
  call->was_refused = call->lacks_leader = false;
  call->members.clear();
  call->members.add(members);
  const service::ReadOptions& read = call->request.options;
  if (read.consistency == service::Consistency::kLocal && !read.min_index &&
      !read.staleness_ns_max) {
    call->members.prefer_near(peers);
  }
  ask_next(std::move(call));
}

void RangeCaller::ask_next(CallPtr call) {
  if (lifetime_.ended()) return fail(std::move(call), stopping_error());
  const std::optional<service::MemberAddress> member = call->members.next(peers);
  if (!member) return end_members(std::move(call));
  if (const auto due = call->caller.account.due(); due && *due <= clock.now()) {
    return fail(std::move(call), timed_out_error());
  }
  if (!take_places(*call, member->node)) {
    return fail(std::move(call), {StatusCode::kOverloaded,
                                  "too many requests are waiting for node " +
                                      to_string(member->node) + ": try again after a moment"});
  }
  send(std::move(call), member->node);
}

RangeCaller::Load::Load(const RouterOptions& limits)
    : requests(limits.requests_per_node_max, admission::Resource::kRequests),
      bytes(limits.bytes_per_node_max, admission::Resource::kRequests),
      pins(limits.requests_per_node_max, admission::Resource::kRequests) {}

bool RangeCaller::take_places(Call& call, NodeId member) {
  Load& load = loads_.try_emplace(member, options).first->second;
  const admission::Account& account = call.caller.account;
  const bool is_pin = call.request.kind == Kind::kPin;
  call.place = (is_pin ? load.pins : load.requests).take(account);
  if (!call.place) return false;
  call.bytes = load.bytes.take(account, is_pin ? 0 : call.request.command.size());
  return static_cast<bool>(call.bytes);
}

void RangeCaller::send(CallPtr call, NodeId member) {
  MR_ASSERT_MSG(!call->in_doubt || is_idempotent(call->request), "a write could be applied twice");
  call->asked = member;
  const uint64_t id = next_id_++;
  Call& sent = *waiting_.emplace_hint(waiting_.end(), id, std::move(call))->second;
  look_for_silence_later();
  auto done = if_alive(lifetime_, [this, id](Result<RangeReply> reply) {
    CallPtr answered = take_waiting(id);
    // The call has stopped waiting for this node, and may have been retried elsewhere.
    if (!answered) return;
    if (reply) return answered_there(std::move(answered), std::move(*reply));
    lost(std::move(answered), reply.status());
  });
  const std::string border = border_within(sent.range, sent.request);
  if (border.empty()) return ask_on_wire(sent, sent.request, std::move(done));
  RangeRequest part = sent.request;
  part.span = span_up_to(border, std::move(part.span));
  ask_on_wire(sent, part, std::move(done));
}

/// Uses the connection that also carries Raft's messages. The other end is Router::serve(), which
/// tries the request once and does not forward it.
void RangeCaller::ask_on_wire(Call& call, const RangeRequest& request,
                              Callback<void(Result<RangeReply>)> done) {
  const admission::Account& account = call.caller.account;
  const std::string_view tenant = accounts->name_for_peer(account);
  host::PeerPatience patience;
  if (const auto wait_ns = account.leader_wait_ns()) patience.leader_wait_ms = whole_ms(*wait_ns);
  int64_t timeout_ns = kRemoteTimeoutNs;
  if (const std::optional<env::MonotonicTime> due = account.due()) {
    const env::MonotonicTime now = clock.now();
    timeout_ns = std::min(timeout_ns, *due - now);
    const int64_t return_ns = peers.time_limit_ns(kReturnTripNs, 1);
    patience.timeout_ms = whole_ms(timeout_ns - std::min(timeout_ns / 4, return_ns));
    // An attempt that began later would have no time for its own refusal.
    call.retry.limit_to(now + patience.timeout_ms * env::kMillisecond);
  }
  CallPayload payload = encode_request(request, tenant, call.caller.reservation);
  if (!request.command.empty()) {
    payload.tags = with_tagged(std::move(payload.tags), CallTag::kWriteTenant,
                               service::host_tenant_of(account.tenant()));
  }
  auto decode = [kind = request.kind, done = std::move(done)](Result<CallPayload> bytes) mutable {
    if (!bytes) return done(bytes.status());
    // A value waits for its client, and must not keep a whole frame alive.
    if (kind != Kind::kWrite) bytes->body = std::move(bytes->body).trimmed();
    done(decode_reply(kind, bytes->body));
  };
  if (request.kind == Kind::kPin && has_feature(peers.cluster_version(), Feature::kPinBatches)) {
    return pin_batches_.ask(patience, call.asked, std::move(payload), timeout_ns,
                            std::move(decode));
  }
  peers.ask_within(patience, call.asked, std::move(payload), timeout_ns, std::move(decode));
}

RangeCaller::CallPtr RangeCaller::take_waiting(uint64_t id) {
  auto entry = waiting_.extract(id);
  if (entry.empty()) return nullptr;
  entry.mapped()->place = {};
  entry.mapped()->bytes = {};
  return std::move(entry.mapped());
}

void RangeCaller::answered_there(CallPtr call, RangeReply reply) {
  if (reply.is_ok()) {
    if (reply.position.leader != call->asked) routes_.prefer(call->range.id, reply.position.leader);
    if (charge_answer(call->caller.account.memory(), std::get<RangeAnswer>(reply.result))) {
      return finish(std::move(call), std::move(reply));
    }
    return fail(std::move(call), {StatusCode::kOverloaded,
                                  "too many bytes of responses are waiting for their clients"});
  }
  const service::Error& error = reply.error();
  if (may_resend(*call, error)) return resend(std::move(call), std::move(reply));
  // A restore, a fence or a stuck lock closes its keys on all members, so asking another one would
  // not help.
  if ((error.code != StatusCode::kWrongNode && !is_refusal(error.code)) ||
      error.reason == service::kRestoring || error.reason == service::kFenced ||
      error.reason == service::kStuckLock) {
    return finish(std::move(call), std::move(reply));
  }
  call->was_refused = true;
  call->lacks_leader = call->lacks_leader || error.reason == service::kNoLeader;
  if (error.reason == service::kAtLeader) {
    routes_.prefer(call->range.id, error.leader);
  } else {
    routes_.forget(call->range.id);
  }
  if (error.reason == service::kRangeMoved) return refused(std::move(call), std::move(reply));
  if (error.reason == service::kWeakReplica) call->members.add(error.members);
  if (error.code == StatusCode::kWrongNode) {
    MR_COVERAGE("forwarded request follows a redirect");
    call->members.add(error.members);
    // The caller has not asked for a redirect, so it must not get one if no other member takes the
    // request. That happens if a leader fails right after a split that its followers have not
    // applied yet.
    reply.result = service::Error{StatusCode::kUnavailable,
                                  "no node that was asked has the group's data yet: try again, and "
                                  "check that the group's nodes are up"};
  }
  if (!call->retry.has_time(clock.now())) return finish(std::move(call), std::move(reply));
  call->failure = std::move(reply);
  ask_next(std::move(call));
}

void RangeCaller::lost(CallPtr call, const Status& why) {
  routes_.forget(call->range.id);
  service::Error error{why.code(),
                       "the node that the request was passed on to: " + std::string(why.message())};
  if (why.code() == StatusCode::kUnknownOutcome) {
    // The node may have applied the request, or may still do so. It is resent only if a second
    // execution has no effect. The doubt is kept, because a later refusal says nothing about this
    // attempt.
    call->in_doubt = call->in_doubt || changes_something(call->request);
    if (!is_idempotent(call->request)) return fail(std::move(call), std::move(error));
    error.code = StatusCode::kUnavailable;
  }
  // Detecting that a node is unreachable takes an election timeout, which may be longer than the
  // time for retries. The next member is tried in that case even if the time is up.
  const bool goes_on = error.code == StatusCode::kUnavailable &&
                       (peers.is_silent(call->asked) || call->retry.has_time(clock.now()));
  if (!goes_on) return fail(std::move(call), std::move(error));
  call->failure = failed_reply(std::move(error));
  ask_next(std::move(call));
}

void RangeCaller::look_for_silence_later() {
  if (std::exchange(looks_for_silence_, true)) return;
  after(kSilenceLookNs, if_alive(lifetime_, [this] { leave_silent_nodes(); }));
}

void RangeCaller::leave_silent_nodes() {
  looks_for_silence_ = false;
  std::erase_if(loads_, [](const auto& each) {
    return each.second.requests.used() + each.second.pins.used() == 0;
  });
  std::vector<uint64_t> left;
  for (const auto& [node, load] : loads_) {
    if (!peers.is_silent(node)) continue;
    for (const auto& [id, call] : waiting_) {
      if (call->asked == node) left.push_back(id);
    }
  }
  for (const uint64_t id : left) {
    if (CallPtr call = take_waiting(id)) {
      lost(std::move(call), {StatusCode::kUnknownOutcome, "it has stopped responding"});
    }
  }
  if (!waiting_.empty()) look_for_silence_later();
}

// -- Between rounds.

bool RangeCaller::may_resend(const Call& call, const service::Error& error) {
  return error.code == StatusCode::kUnknownOutcome && error.reason.empty() &&
         (call.request.is_stamped() || call.request.is_span_command());
}

/// The group has lost its leader while it had the request.
void RangeCaller::resend(CallPtr call, RangeReply reply) {
  MR_COVERAGE("write with an unknown outcome is resent");
  call->in_doubt = true;
  call->failure = std::move(reply);
  end_round(std::move(call));
}

/// The range itself has refused the request, so asking its other members would not help.
void RangeCaller::refused(CallPtr call, RangeReply reply) {
  if (call->repeat != Repeat::kAll) return finish(std::move(call), std::move(reply));
  MR_COVERAGE("request is served again: its range has moved");
  call->failure = std::move(reply);
  end_round(std::move(call));
}

/// One member without a leader may only be partitioned, so the others were asked as well. If none
/// can be reached, this node has to measure the wait for a leader itself.
void RangeCaller::end_members(CallPtr call) {
  const std::optional<int64_t> wait_ns = call->caller.account.leader_wait_ns();
  const bool is_unreachable = wait_ns && call->forwarded_at && !call->was_refused &&
                              clock.now() - *call->forwarded_at >= *wait_ns;
  if (!is_unreachable && !(wait_ns && call->lacks_leader)) return end_round(std::move(call));
  routes_.forget(call->range.id);
  std::string detail = "group " + to_string(call->range.id) + std::string(host::kLeaderlessText);
  fail(std::move(call), {StatusCode::kUnavailable, std::move(detail), {}, service::kNoLeader});
}

void RangeCaller::end_round(CallPtr call) {
  routes_.forget(call->range.id);
  if (call->failure.is_ok()) {
    call->failure.result = service::Error{
        StatusCode::kUnavailable, "none of the nodes that have the range responds: try again"};
  }
  const std::optional<int64_t> pause_ns = call->retry.next_pause_ns(clock.now());
  if (!pause_ns || lifetime_.ended()) {
    RangeReply failure = std::move(call->failure);
    return finish(std::move(call), std::move(failure));
  }
  retry_after(*pause_ns,
              [this, call = std::move(call)]() mutable { begin_round(std::move(call)); });
}

bool RangeCaller::pause(Retry& retry, Task task) {
  const std::optional<int64_t> pause_ns = retry.next_pause_ns(clock.now());
  if (!pause_ns || lifetime_.ended()) return false;
  retry_after(*pause_ns, std::move(task));
  return true;
}

void RangeCaller::retry_after(int64_t pause_ns, Task task) {
  retries.add();
  later(pause_ns, std::move(task));
}

void RangeCaller::later(int64_t ns, Task task) {
  if (lifetime_.ended()) return task();
  const uint64_t id = next_id_++;
  paused_.emplace(id, std::move(task));
  after(ns, if_alive(lifetime_, [this, id] {
          auto paused = paused_.extract(id);
          MR_ASSERT(!paused.empty());
          paused.mapped()();
        }));
}

void RangeCaller::stop() {
  lifetime_.end();
  while (!waiting_.empty()) {
    lost(take_waiting(waiting_.begin()->first),
         {StatusCode::kUnknownOutcome, "it had not responded when this node shut down"});
  }
  for (auto& [id, task] : std::exchange(paused_, {})) task();
}

// -- The end.

void RangeCaller::fail(CallPtr call, service::Error error) {
  finish(std::move(call), failed_reply(std::move(error)));
}

void RangeCaller::finish(CallPtr call, RangeReply reply) {
  // Any other error or refusal would tell the client that nothing was applied.
  if (call->in_doubt && reply.is_ok()) {
    if (is_forgotten(reply)) reply.result = idempotency_key_expired_error();
  } else if (call->in_doubt && reply.error().code != StatusCode::kUnknownOutcome) {
    reply.result =
        service::Error{StatusCode::kUnknownOutcome,
                       "the request may have been applied by a node that has not responded; " +
                           reply.error().detail};
  }
  if (shows_majority(call->request, reply)) recent.note_majority(call->range.id, clock.now());
  // The node that has executed the request may know newer borders.
  if (reply.border.empty()) reply.border = border_within(call->range, call->request);
  if (!reply.range.id) reply.range = std::move(call->range);
  call->done(std::move(reply));
}

}  // namespace multiraft::keyspace
