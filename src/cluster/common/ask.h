#pragma once
// Typed requests to other nodes: the type of a query (messages.h) decides the type of its answer.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/call_payload.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

// The decoder for the answer to each query. Those without one are answered by a status alone.
template <class Query>
auto decoder_for(const Query&) {
  return [](std::string_view) { return Result<std::monostate>(std::monostate()); };
}
inline auto decoder_for(const MembershipCheck&) { return decode_verdict; }
inline auto decoder_for(const LeaderQuery&) { return decode_leader_known; }
inline auto decoder_for(const IdentityProbe&) { return decode_uuid; }
inline auto decoder_for(const MembersQuery&) { return decode_members; }
inline auto decoder_for(const LeaderHint&) { return decode_leader_hint; }
inline auto decoder_for(const RegistryQuery&) { return decode_registry_position; }
inline auto decoder_for(const ReplicasQuery&) { return decode_replica_reports; }
inline auto decoder_for(const RemnantsQuery&) { return decode_replica_reports; }
inline auto decoder_for(const RemnantsOrder&) { return decode_replica_reports; }
inline auto decoder_for(const EnforcementCheck&) { return decode_silences; }
inline auto decoder_for(const SealOrder&) { return decode_replica_reports; }
inline auto decoder_for(const RangeStatsQuery&) { return decode_range_stats; }
inline auto decoder_for(const MeasurementsQuery&) { return decode_measurements; }
inline auto decoder_for(const LoadQuery&) { return decode_node_load; }

/// A decoder takes the whole payload if it reads tagged fields, and otherwise only the body.
template <class Query>
auto decode_answer(const CallPayload& payload) {
  const auto decode = decoder_for(Query());
  if constexpr (std::is_invocable_v<decltype(decode), const CallPayload&>) {
    return decode(payload);
  } else {
    return decode(payload.body);
  }
}

/// A Result: the decoded answer, the other node's refusal, or why it could not be asked.
template <class Query>
using AnswerTo = decltype(decode_answer<Query>(CallPayload()));

template <class Query>
AnswerTo<Query> read_answer(const Result<CallPayload>& payload) {
  if (!payload) return payload.status();
  return decode_answer<Query>(*payload);
}
template <class Query>
AnswerTo<Query> read_answer(const Result<wire::Response>& response) {
  if (!response) return response.status();
  if (response->code != StatusCode::kOk) {
    return Status(response->code, std::string(response->payload.view()));
  }
  return decode_answer<Query>({response->payload, response->tags});
}

/// Asks another member of the cluster. Any thread; `done` runs on `reply_on`.
template <class Query>
void ask_node(host::NodeHost& host, NodeId node, const Query& query, int64_t timeout_ns,
              env::Executor& reply_on, Callback<void(AnswerTo<Query>)> done) {
  host.ask(node, wire::RequestKind::kAdmin, encode(AdminRequest(query)), timeout_ns, reply_on,
           [done = std::move(done)](const Result<CallPayload>& bytes) mutable {
             done(read_answer<Query>(bytes));
           });
}

/// The same for parts of the controller: `done` runs later on its executor, unless it has stopped.
template <class Query>
void ask_node(NodeContext& context, NodeId node, const Query& query, int64_t timeout_ns,
              Callback<void(AnswerTo<Query>)> done) {
  ask_node(context.host, node, query, timeout_ns, context.executor,
           context.guard_posted(std::move(done)));
}

/// Returns a function that calls `done` when it has been called `count` times, all on one thread.
/// With a count of 0, `done` is called at once.
inline std::function<void()> countdown(size_t count, Task done) {
  if (count == 0) done();
  return [state = std::make_shared<std::pair<size_t, Task>>(count, std::move(done))] {
    if (--state->first == 0) state->second();
  };
}

/// In the order in which they arrived.
template <class Answer>
using Answers = std::vector<std::pair<NodeId, Answer>>;

/// Calls `ask_one` for each node, and `done` when all have answered; at once if there is none. All
/// callbacks must run on one thread.
template <class Answer>
void ask_all(const std::vector<NodeId>& nodes,
             absl::FunctionRef<void(NodeId, Callback<void(Answer)>)> ask_one,
             Callback<void(const Answers<Answer>&)> done) {
  const auto answers = std::make_shared<Answers<Answer>>();
  const auto count_down =
      countdown(nodes.size(), [answers, done = std::move(done)]() mutable { done(*answers); });
  for (const NodeId node : nodes) {
    ask_one(node, [answers, count_down, node](Answer answer) {
      answers->emplace_back(node, std::move(answer));
      count_down();
    });
  }
}

}  // namespace multiraft::cluster
