#pragma once
// Error answers: application/problem+json (RFC 9457), used by all routes.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/message.h"
#include "service/service.h"

namespace multiraft::api {

/// An error of a request, as clients see it.
struct Problem {
  uint16_t status = 500;
  std::string_view code;         ///< For programs, like "no_such_key". Static text; never changes.
  std::string_view title;        ///< The same for all errors with this code.
  std::string detail;            ///< What happened in this case, and what to do. Valid UTF-8.
  bool retryable = false;        ///< The same request may succeed later, and repeating it is safe.
  bool outcome_unknown = false;  ///< For writes: it may have been applied.
  bool was_applied = false;      ///< For writes: it certainly was, but its response is gone.
  NodeId leader = {};            ///< Zero: unknown.
  std::vector<service::MemberAddress> members = {};  ///< Other nodes to ask.
  uint64_t operation = 0;                            ///< The operation that prevents this one.
  std::string_view resource = {};  ///< For "overloaded": the limit that was reached. Static text.
};

/// The errors of this module; callers write `detail`.
Problem bad_request(std::string detail);
Problem no_such_path(std::string detail);
Problem method_not_allowed(std::string_view allowed);
/// A page of another site made the browser send a write.
Problem cross_site(std::string_view origin, std::string_view host);
/// The body is compressed, or has another Content-Encoding.
Problem unsupported_encoding();
/// The Host field has a name that the node does not know.
Problem unknown_host();
/// The request names another cluster than `own`.
Problem wrong_cluster(std::string_view own);
/// The request names a cluster, and this node has none yet.
Problem no_cluster_yet();
/// The Multiraft-Timeout has passed while the node was still working on the request.
Problem timed_out(bool changes_something);
Problem unauthenticated(std::string detail);
Problem forbidden(std::string detail);
Problem no_such_key();
Problem empty_key();
Problem key_too_large();
Problem value_too_large();
/// `etag` is the current one of the key; empty if there is no such key.
Problem precondition_failed(std::string_view etag);
Problem idempotency_key_reused();
Problem history_compacted();
/// The position of a watch names a history that is not the present one.
Problem other_history();
/// The client has used the number of a range as that of a group.
Problem range_is_no_group(GroupId range);
/// This node does not know which range has the key.
Problem no_owner();
/// The keys belong to several ranges.
Problem cross_range(std::string detail);
Problem overloaded(std::string detail);
Problem protocol_problem(http::ProtocolError error, std::string_view detail);
/// `retry_is_safe`: the request changes nothing, like a read.
Problem status_problem(const service::Error& error, NodeId leader, bool retry_is_safe);

/// True if the problem says "not applied" although no group has looked at the idempotency key.
bool denies_earlier_attempts(const Problem& problem);
/// The same problem for a retry, whose earlier attempt may have been applied.
Problem refusal_of_retry(Problem problem);

/// The request that a problem answers.
struct ProblemContext {
  bool changes_something = false;  ///< The answer must say whether it was applied.
  std::optional<GroupId> group;
  std::string_view request_id;
};
/// The body of the answer: a JSON object and a line feed. Its content type is kProblemType.
std::string problem_text(const Problem& problem, const ProblemContext& context);
inline constexpr std::string_view kProblemType = "application/problem+json";

}  // namespace multiraft::api
