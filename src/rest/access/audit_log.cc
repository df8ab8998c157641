#include "rest/access/audit_log.h"

#include <string>
#include <utility>
#include <vector>

#include "auth/user_table.h"
#include "base/limits.h"
#include "rest/access/audited_body.h"
#include "rest/request_state.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

/// A longer body continues in further lines, because log collectors cut long ones.
constexpr size_t kAuditPartBytes = 4 * limits::kKiB;
/// The lines that continue a body repeat only this much of the request's target.
constexpr size_t kRepeatedTargetBytes = 128;

bool is_audited(const Route& route) {
  if (!is_privileged(route.access)) return false;
  // A backup renews its cut every second, which neither reveals nor changes any data.
  if (route.path.ends_with("/backup/renew")) return false;
  // The same holds for the reports of a follower.
  if (route.method == http::Method::kPut && route.path.starts_with("/v1/backups/")) return false;
  return !http::is_safe(route.method) || route.returns == Body::kBackup;
}

/// What a client has sent, as printable ASCII. The limit of a request's head bounds its length.
std::string for_audit(std::string_view sent) {
  std::string text = auth::without_tokens(sent);
  for (char& c : text) {
    if (c < ' ' || c > '~') c = c == '\n' || c == '\t' || c == '\r' ? ' ' : '?';
  }
  return text;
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
  if (state.token_id) fields.push_back({"token_id", auth::id_text(*state.token_id)});
  if (const std::string& fingerprint = exchange.peer().fingerprint; !fingerprint.empty()) {
    // Otherwise an admin who wants to shut out the user would revoke the node that has forwarded.
    const bool is_own = state.forwarded_for.empty();
    fields.push_back({is_own ? "certificate" : "node_certificate", fingerprint});
  }
  if (!state.forwarded_for.empty()) {
    fields.push_back({"forwarded_for", for_audit(state.forwarded_for)});
  }
  return fields;
}

}  // namespace

void AuditLog::begin(http::Exchange& exchange, std::string_view body) {
  const Route& route = *state_of(exchange).route;
  if (!is_audited(route)) return;
  const bool is_json = route.takes == Body::kJson || route.takes == Body::kJsonList;
  const std::string change = is_json && !body.empty() ? audited_body(body) : "";
  const size_t parts = change.empty() ? 1 : (change.size() - 1) / kAuditPartBytes + 1;
  const std::string_view target = exchange.target;
  for (size_t part = 0; part < parts; ++part) {
    std::vector<env::EventField> fields =
        audit_fields(exchange, part == 0 ? target : target.substr(0, kRepeatedTargetBytes));
    if (parts > 1) {
      fields.push_back({"part", std::to_string(part + 1) + "/" + std::to_string(parts)});
    }
    if (!change.empty()) {
      fields.push_back({"body", change.substr(part * kAuditPartBytes, kAuditPartBytes)});
    }
    env_.event_log().write_always(env::Severity::kInfo,
                                  part == 0 ? "audit: request" : "audit: continued", fields);
  }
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
  if (!is_refusal) {
    return env_.event_log().write_always(env::Severity::kInfo, "audit: failed", fields);
  }
  refusals_.add_suppressed(fields);
  env_.event_log().write_always(env::Severity::kWarn, "audit: refused", fields);
}

}  // namespace multiraft::rest
