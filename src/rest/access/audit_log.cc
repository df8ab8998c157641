#include "rest/access/audit_log.h"

#include <string>
#include <utility>
#include <vector>

#include "auth/user_table.h"
#include "rest/request_state.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

constexpr size_t kAuditTextBytesMax = 1024;

bool is_audited(const Route& route) {
  if (route.access != Access::kOperator && route.access != Access::kAdmin) return false;
  return !http::is_safe(route.method) || route.returns == Body::kBackup;
}

/// What a client has sent, as printable ASCII of limited length.
std::string for_audit(std::string_view sent) {
  std::string text = auth::without_tokens(sent.substr(0, kAuditTextBytesMax));
  for (char& c : text) {
    if (c < ' ' || c > '~') c = c == '\n' || c == '\t' || c == '\r' ? ' ' : '?';
  }
  return sent.size() > kAuditTextBytesMax ? text + "..." : text;
}

std::vector<env::EventField> audit_fields(http::Exchange& exchange, std::string_view path) {
  const RequestState& state = state_of(exchange);
  // The parentheses keep these apart from the names of users.
  const bool is_node = exchange.peer().is_node && state.forwarded_for.empty();
  const char* const nobody = is_node ? "(node)" : "(anonymous)";
  std::vector<env::EventField> fields = {
      {"user", state.user ? state.user->name : nobody},
      {"address", exchange.remote_address()},
      {"request", std::string(http::method_name(exchange.method)) + " " + for_audit(path)},
      {"request_id", for_audit(exchange.request_id)}};
  if (!state.forwarded_for.empty()) {
    fields.push_back({"forwarded_for", for_audit(state.forwarded_for)});
  }
  return fields;
}

}  // namespace

void AuditLog::begin(http::Exchange& exchange, std::string_view body) {
  const Route& route = *state_of(exchange).route;
  if (!is_audited(route)) return;
  std::vector<env::EventField> fields = audit_fields(exchange, exchange.target);
  const bool is_json = route.takes == Body::kJson || route.takes == Body::kJsonList;
  // The hash of a token is kept from monitors, who can read these lines.
  if (is_json && !body.empty() && !route.path.ends_with("/tokens/{id}")) {
    fields.push_back({"body", for_audit(body)});
  }
  env_.event_log().write(env::Severity::kInfo, "audit: request", fields);
}

void AuditLog::failed(http::Exchange& exchange, const api::Problem& problem) {
  const RequestState& state = state_of(exchange);
  const bool is_refusal = problem.status == 401 || problem.status == 403;
  if (!is_refusal && !(state.is_admitted && is_audited(*state.route))) return;
  if (is_refusal && !refusals_.admits()) return;
  // Only the pattern of the path, because the path itself may contain a key.
  std::vector<env::EventField> fields = audit_fields(exchange, documented_path(*state.route));
  if (state.group) fields.push_back({"group", to_string(*state.group)});
  fields.push_back({"status", std::to_string(problem.status)});
  fields.push_back({"code", std::string(problem.code)});
  if (is_refusal) return refusals_.warn("audit: refused", std::move(fields));
  env_.event_log().write(env::Severity::kInfo, "audit: failed", fields);
}

}  // namespace multiraft::rest
