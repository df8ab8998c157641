#include "api/problem.h"

#include "base/limits.h"
#include "base/lost_keys.h"
#include "http/uri.h"
#include "responses/problem.h"
#include "responses/writer.h"

namespace multiraft::api {
namespace {

Problem make(uint16_t status, std::string_view code, std::string_view title, std::string detail,
             bool retryable = false) {
  return {status, code, title, std::move(detail), retryable};
}

Problem problem_by_code(const service::Error& error, bool retry_is_safe) {
  switch (error.code) {
    case StatusCode::kInvalidArgument:
      return bad_request(error.detail);
    case StatusCode::kNoSuchGroup:
      return make(404, "no_such_group", "There is no such group", error.detail);
    case StatusCode::kNotFound:
      return make(404, "no_such_member",
                  error.reason == "no_such_node"         ? "There is no such node"
                  : error.reason == "no_such_zone"       ? "There is no such zone"
                  : error.reason == "no_such_operation"  ? "There is no such operation"
                  : error.reason == "no_such_copy"       ? "There is no such copy"
                  : error.reason == "no_such_feed"       ? "There is no such feed"
                  : error.reason == "no_such_fence"      ? "There is no such fence"
                  : error.reason == "no_such_backup"     ? "There is no such backup"
                  : error.reason == "no_such_rule"       ? "There is no such rule"
                  : error.reason == "no_such_user"       ? "There is no such user"
                  : error.reason == "no_such_token"      ? "There is no such token"
                  : error.reason == "no_such_revocation" ? "There is no such revocation"
                                                         : "There is no such member",
                  error.detail);
    case StatusCode::kConflict:
    case StatusCode::kAlreadyExists:
      return make(409, "conflict", "The request conflicts with the current state", error.detail);
    case StatusCode::kWrongNode:
      return make(421, "wrong_node", "Another node must be asked", error.detail);
    case StatusCode::kTooLarge:
      return make(413, "too_large", "The request is too large", error.detail);
    case StatusCode::kOverloaded:
      return overloaded(error.detail);
    case StatusCode::kUnavailable:
    case StatusCode::kNotLeader:
    case StatusCode::kCancelled:
      return make(503, "unavailable", "The group cannot serve requests now", error.detail, true);
    case StatusCode::kUnsupported:
      return make(503, "upgrade_needed", "A node or the cluster needs an upgrade", error.detail,
                  true);
    case StatusCode::kUnknownOutcome:
      return make(504, "outcome_unknown", "The request was not confirmed in time", error.detail,
                  retry_is_safe);
    case StatusCode::kNoSpace:
      return make(507, "no_space", "The disk is full", error.detail, true);
    case StatusCode::kInternal:
    case StatusCode::kOk:
    case StatusCode::kCorruption:
    case StatusCode::kIoError:
    case StatusCode::kStateRollback:
      break;
  }
  return make(500, "internal", "The node has an internal error", error.detail);
}

}  // namespace

Problem bad_request(std::string detail) {
  return make(400, "bad_request", "The request is malformed", std::move(detail));
}

Problem no_such_path(std::string detail) {
  return make(404, "no_such_path", "There is no such path", std::move(detail));
}

Problem method_not_allowed(std::string_view allowed) {
  return make(405, "method_not_allowed", "The path does not support this method",
              "allowed methods: " + std::string(allowed));
}

Problem cross_site(std::string_view origin, std::string_view host) {
  const size_t scheme = origin.find("://");
  const std::string_view page = scheme == std::string_view::npos ? "" : origin.substr(scheme + 3);
  if (page != host && http::is_valid_host(page) &&
      http::host_without_port(page) == http::host_without_port(host)) {
    return make(403, "cross_site", "The request comes from a page of another site",
                "the page is at " + std::string(page) +
                    ", but the Host header has another port: " + std::string(host) +
                    "; if the page is behind a proxy of yours, let the proxy pass the Host header "
                    "with its port (in nginx, $http_host instead of $host)");
  }
  return make(403, "cross_site", "The request comes from a page of another site",
              "requests that change something are refused when a web page of another site sends "
              "them, as the Origin or Sec-Fetch-Site header of this request indicates; if the page "
              "is behind a proxy of yours, let the proxy pass the Host header unchanged, and add "
              "the proxy's host name to -allowed_hosts");
}

Problem unknown_host() {
  return make(421, "unknown_host", "The node does not accept this host name",
              "use an IP address, or add the name in the Host header to -allowed_hosts");
}

Problem wrong_cluster(std::string_view own) {
  return make(421, "wrong_cluster", "The node belongs to another cluster",
              "this node belongs to cluster " + std::string(own) +
                  ", and the Multiraft-Cluster header names another one: check the address");
}

Problem no_cluster_yet() {
  return problem_by_code({StatusCode::kUnavailable,
                          "this node has not joined a cluster yet: ask another node, or try again"},
                         /*retry_is_safe=*/true);
}

Problem timed_out(bool changes_something) {
  return status_problem(
      {changes_something ? StatusCode::kUnknownOutcome : StatusCode::kUnavailable,
       "the node was still working on the request when its Multiraft-Timeout passed: allow more "
       "time, or see /v1/health"},
      NodeId(), !changes_something);
}

Problem unauthenticated(std::string detail) {
  return make(401, "unauthenticated", "The request has no valid credentials", std::move(detail));
}

Problem forbidden(std::string detail) {
  return make(403, "forbidden", "The user may not do this", std::move(detail));
}

Problem unsupported_encoding() {
  return make(415, "unsupported_encoding", "The Content-Encoding is not supported",
              "bodies are not decoded, and a value is stored without its coding: decode the body, "
              "or leave Content-Encoding out to store its bytes as they are");
}

Problem no_such_key() {
  return make(404, "no_such_key", "There is no such key", "this key has no value");
}

Problem empty_key() {
  return make(400, "empty_key", "The key is empty", "a key must have at least one byte");
}

Problem key_too_large() {
  return make(413, "key_too_large", "The key is too large",
              "a key may have at most " + std::to_string(limits::kKeyBytesMax) + " bytes");
}

Problem value_too_large() {
  return make(413, "value_too_large", "The value is too large",
              "a value may have at most " + std::to_string(limits::kValueBytesMax) + " bytes");
}

Problem precondition_failed(std::string_view etag) {
  return make(
      412, "precondition_failed", "The precondition is not met",
      etag.empty() ? "there is no such key" : "the key was last modified at " + std::string(etag));
}

Problem idempotency_key_reused() {
  return make(422, "idempotency_key_reused", "The idempotency key was used for another request",
              "another request with this Idempotency-Key has already completed; use a new key for "
              "each new request");
}

Problem history_compacted() {
  return make(410, "compacted", "The history does not go back that far",
              "this node no longer has the changes after the given index, or the group has never "
              "reached that index: read the keys again and watch from the index of that response");
}

Problem other_history() {
  Problem problem = history_compacted();
  problem.detail =
      "the position comes from another cluster, or from an earlier group with this id: start a "
      "watch without it, and read the keys again";
  return problem;
}

Problem range_is_no_group(GroupId range) {
  return make(
      404, "no_such_group", "There is no such group",
      "group " + to_string(range) + " is a range of the sharded keyspace; its keys are at /v1/kv");
}

Problem no_owner() {
  return make(503, "no_owner", "No range is known for this key",
              "this node has not learned the ranges yet, or the sharded keyspace does not exist "
              "yet: it is created once all nodes run a version that supports it",
              true);
}

Problem cross_range(std::string detail) {
  return make(409, "cross_range", "The keys are in several ranges", std::move(detail));
}

Problem overloaded(std::string detail) {
  return make(429, "overloaded", "The node is overloaded", std::move(detail), true);
}

Problem protocol_problem(http::ProtocolError error, std::string_view detail) {
  std::string why(detail);
  switch (error) {
    case http::ProtocolError::kMalformed:
      break;
    case http::ProtocolError::kTimeout:
      return make(408, "timeout", "The request took too long to arrive", std::move(why), true);
    case http::ProtocolError::kTargetTooLong:
      return make(414, "target_too_long", "The request target is too long",
                  why + ": request line and headers may have at most " +
                      std::to_string(limits::kHttpHeaderBytesMax) + " bytes");
    case http::ProtocolError::kBodyTooLarge:
      return make(413, "body_too_large", "The body is too large", std::move(why));
    case http::ProtocolError::kBadExpectation:
      return make(417, "bad_expectation", "The Expect header is not supported", std::move(why));
    case http::ProtocolError::kHeadTooLarge:
      return make(431, "header_too_large", "The headers are too large",
                  why + ": request line and headers may have at most " +
                      std::to_string(limits::kHttpHeaderBytesMax) + " bytes");
    case http::ProtocolError::kOverloaded:
      return overloaded(std::move(why));
    case http::ProtocolError::kOtherMachine:
      return make(403, "local_only", "The node serves only its own machine", std::move(why));
    case http::ProtocolError::kTooManyConnections:
      return make(503, "too_many_connections", "The node has too many connections", std::move(why),
                  true);
  }
  return make(400, "malformed_http", "The request is not valid HTTP", std::move(why));
}

Problem status_problem(const service::Error& error, NodeId leader, bool retry_is_safe) {
  if (error.reason == "no_owner") return no_owner();
  if (error.reason == "cross_range") return cross_range(error.detail);
  if (error.reason == service::kForbidden) return forbidden(error.detail);
  if (error.reason == "not_a_number" || error.reason == "overflow" ||
      error.reason == "out_of_bounds") {
    return make(422, error.reason, "The add is not possible", error.detail);
  }
  if (error.reason == "log_blocked" || error.reason == "log_divided") {
    return make(409, "log_blocked", "The append is not possible", error.detail);
  }
  if (error.reason == "precondition_failed") {
    Problem problem = precondition_failed({});
    problem.detail = error.detail;
    return problem;
  }
  if (error.reason == "outside_snapshot") return bad_request(error.detail);
  if (error.reason == service::kSnapshotExpired) {
    return make(410, error.reason, "The snapshot no longer exists", error.detail);
  }
  if (error.reason == "compacted") {
    Problem problem = history_compacted();
    problem.detail = error.detail;
    return problem;
  }
  if (error.reason == service::kTooManyPins || error.reason == service::kTooManyHolds) {
    Problem problem = overloaded(error.detail);
    problem.resource = error.reason;
    return problem;
  }
  Problem problem = problem_by_code(error, retry_is_safe);
  problem.outcome_unknown = problem.status == 500 || problem.status == 504;
  const bool is_internal = error.reason == service::kNoLeader ||
                           error.reason == service::kWeakReplica ||
                           error.reason == service::kStuckLock;
  if (!error.reason.empty() && !is_internal) problem.code = error.reason;
  if (error.reason == "idempotency_key_expired") {
    problem.title = "The group no longer remembers the idempotency key";
    problem.retryable = false;
  } else if (error.reason == "response_expired") {
    problem.title = "The request was applied, but its response is no longer kept";
    problem.retryable = false;
    problem.was_applied = true;
  } else if (error.reason == service::kFenced && error.detail.starts_with(kLostKeysText)) {
    problem.retryable = false;
  }
  problem.leader = leader;
  problem.members = error.members;
  problem.operation = error.operation;
  return problem;
}

bool denies_earlier_attempts(const Problem& problem) {
  // These are responses that the group has stored, or that the first attempt got as well.
  const bool is_verdict = problem.status == 412 || problem.status == 413 || problem.status == 422;
  return !problem.outcome_unknown && !is_verdict;
}

Problem refusal_of_retry(Problem problem) {
  problem.outcome_unknown = true;
  if (!problem.retryable) return problem;
  Problem unknown =
      problem_by_code({StatusCode::kUnknownOutcome,
                       "an earlier attempt may have been applied, and this one was refused (" +
                           std::string(problem.code) + "): " + problem.detail},
                      /*retry_is_safe=*/true);
  unknown.outcome_unknown = true;
  unknown.leader = problem.leader;
  return unknown;
}

std::string problem_text(const Problem& problem, const ProblemContext& context) {
  responses::Problem body{.type = "urn:multiraft:problem:" + std::string(problem.code),
                          .title = std::string(problem.title),
                          .status = problem.status,
                          .detail = problem.detail,
                          .code = std::string(problem.code),
                          .retryable = problem.retryable,
                          .resource = responses::unless_empty(problem.resource),
                          .leader = responses::unless_zero(problem.leader.value),
                          .operation = responses::unless_zero(problem.operation),
                          .request_id = std::string(context.request_id)};
  if (context.changes_something) {
    body.outcome = problem.was_applied       ? "applied"
                   : problem.outcome_unknown ? "unknown"
                                             : "not_applied";
  }
  if (context.group) body.group = context.group->value;
  for (const service::MemberAddress& member : problem.members) {
    if (!body.members) body.members.emplace();
    body.members->push_back({member.node.value, member.api_address});
  }
  return responses::body_text(body);
}

}  // namespace multiraft::api
