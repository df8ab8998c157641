#include "rest/request_state.h"

#include "base/coverage.h"
#include "base/reuse.h"
#include "rest/access/audit_log.h"
#include "rest/limited_log.h"
#include "rest/routes/route.h"

#include <utility>

namespace multiraft::rest {
namespace {

constexpr uint64_t kRetryAfterSeconds = 1;

/// Status codes that ask the client to come back later (RFC 9110 10.2.3).
bool has_retry_after(uint16_t status) { return status == 429 || status == 503; }

/// An election or a split is over in much less than a second. Clients that have asked for an early
/// refusal would lose that time.
void add_retry_after(http::Exchange& exchange, const api::Problem& problem) {
  const bool is_brief = problem.code == "unavailable" || problem.code == service::kRangeMoved ||
                        problem.code == "too_stale";
  if (!has_retry_after(problem.status) || (is_brief && state_of(exchange).is_impatient)) return;
  exchange.response.add_header("Retry-After", kRetryAfterSeconds);
}

/// An EventSource gives up for good after any status but 200, and comes back after a stream that
/// ends. So it gets a passing problem as the only event of one.
void turn_into_event(http::Response& response) {
  response.status = 200;
  response.content_type = "text/event-stream; charset=utf-8";
  response.headers.append("Cache-Control: no-store\r\n");
  std::erase(response.text, '\n');
  response.text = "event: unavailable\ndata: " + response.text + "\n\n";
}

/// So that an operator can find a request with a 5xx status by its id.
void log_failure(const http::Exchange& exchange, const RequestState& state,
                 const api::Problem& problem) {
  if (!state.failures->admits()) return;
  // The path is left out: it contains the key, which may be confidential.
  std::vector<env::EventField> fields = {{"request_id", exchange.request_id},
                                         {"status", std::to_string(problem.status)},
                                         {"code", std::string(problem.code)}};
  if (state.group) fields.push_back({"group", to_string(*state.group)});
  if (state.term) fields.push_back({"term", to_string(state.term)});
  fields.push_back({"detail", problem.detail});
  state.failures->warn("request failed", std::move(fields));
}

void fill_charged(http::Exchange& exchange, std::string_view type, WriteText write,
                  bool only_read) {
  std::optional<http::BodyPiece> text = make_charged_text(exchange.budget(), write);
  if (!text) return fill_no_room(exchange, only_read);
  fill_text(exchange, type, {});
  exchange.response.value = std::move(text->bytes);
  exchange.response.charge = std::move(text->charge);
}

}  // namespace

Caller RequestState::caller() const {
  // The router asks no other node on behalf of a forwarded caller. A request about the cluster may
  // need other nodes for its parts, wherever the request as a whole is executed.
  const bool is_for_keys = route->family.subject != Subject::kCluster;
  return {.account = *account,
          .forwarded = is_for_keys && forwarding != Forwarding::kByRouter,
          .user = user,
          .first_attempt_ms = first_attempt_ms,
          .is_unrestricted = is_unrestricted,
          .credential = credential};
}

void RequestState::clear() {
  route = nullptr;
  user.reset();
  is_unrestricted = false;
  first_attempt_ms = 0;
  is_retry = false;
  is_impatient = false;
  respond_by.reset();
  account.reset();
  place = {};
  group.reset();
  term = {};
  failures = nullptr;
  context = nullptr;
  clear_for_reuse(if_match, http::kReusedTextBytesMax);
  clear_for_reuse(if_none_match, http::kReusedTextBytesMax);
  wants_json = false;
  is_event_source = false;
  wants_heartbeats = false;
  clear_for_reuse(key, http::kReusedTextBytesMax);
  scan = {};
  forwarding = Forwarding::kNone;
  forward.reset();
  audit = nullptr;
  is_admitted = false;
  forwarded_for.clear();
  token_id.reset();
  credential.reset();
  stream_check.reset();
}

RequestState& state_of(http::Exchange& exchange) {
  if (!exchange.state) exchange.state = std::make_unique<RequestState>();
  return static_cast<RequestState&>(*exchange.state);
}

void add_position(http::Exchange& exchange, const service::Position& position) {
  http::Response& response = exchange.response;
  state_of(exchange).term = position.term;
  if (position.term) response.add_header("Multiraft-Term", position.term.value);
  if (position.index) response.add_header("Multiraft-Index", position.index.value);
  if (position.leader) response.add_header("Multiraft-Leader", position.leader.value);
}

void add_range(http::Exchange& exchange, const service::KeyRange& range) {
  if (!range.id) return;
  exchange.response.add_header("Multiraft-Range",
                               to_string(range.id) + ";" + std::to_string(range.version));
}

void fill_problem(http::Exchange& exchange, const api::Problem& problem) {
  if (state_of(exchange).is_retry && api::denies_earlier_attempts(problem)) {
    add_retry_after(exchange, problem);
    return fill_problem(exchange, api::refusal_of_retry(problem));
  }
  http::Response& response = exchange.response;
  response.status = problem.status;
  response.content_type = api::kProblemType;
  response.text = api::problem_text(
      problem, {!http::is_safe(exchange.method), state_of(exchange).group, exchange.request_id});
  response.value = SharedBytes();
  response.tail = {};
  add_retry_after(exchange, problem);
  const RequestState& state = state_of(exchange);
  if (problem.status >= 500 && state.failures != nullptr && !exchange.is_abandoned()) {
    log_failure(exchange, state, problem);
  }
  if (state.audit != nullptr && !exchange.is_abandoned()) state.audit->failed(exchange, problem);
  if (state.is_event_source && (has_retry_after(problem.status) || problem.status == 504)) {
    turn_into_event(response);
  }
}

void fill_text(http::Exchange& exchange, std::string_view type, std::string text) {
  exchange.response.status = 200;
  exchange.response.content_type = type;
  exchange.response.text = std::move(text);
}

void fill_charged_text(http::Exchange& exchange, std::string_view type, std::string_view text) {
  fill_charged(
      exchange, type, [text](TextWriter& out) { out.append_text(text); }, false);
}

void fill_charged_json(http::Exchange& exchange, WriteText write, bool only_read) {
  fill_charged(exchange, kJsonType, write, only_read);
  // These documents contain values, which a proxy must not compress or otherwise change.
  std::string& headers = exchange.response.headers;
  if (!exchange.is_bundled() && headers.find("Cache-Control:") == std::string::npos) {
    headers.append("Cache-Control: no-transform\r\n");
  }
}

void fill_no_room(http::Exchange& exchange, bool only_read) {
  MR_COVERAGE("rest: no memory for an answer");
  const bool safe = only_read || http::is_safe(exchange.method);
  const service::Error error{safe ? StatusCode::kOverloaded : StatusCode::kUnknownOutcome,
                             "too many bytes of responses are waiting for their clients",
                             {}};
  fill_problem(exchange, api::status_problem(error, NodeId(), safe));
}

}  // namespace multiraft::rest
