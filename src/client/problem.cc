#include "client/problem.h"

#include <algorithm>
#include <string>

#include "client/policy.h"

namespace multiraft::client {
namespace {

/// The value of a field that is a word. No text in the document can imitate a field, because the
/// quotes within a JSON string are escaped.
std::string_view word_in(std::string_view json, std::string_view name) {
  const std::string quoted = "\"" + std::string(name) + "\"";
  const size_t at = json.find(quoted);
  if (at == std::string_view::npos) return {};
  json.remove_prefix(at + quoted.size());
  for (const char expected : {':', '"'}) {
    json.remove_prefix(std::min(json.find_first_not_of(" \t\r\n"), json.size()));
    if (!json.starts_with(expected)) return {};
    json.remove_prefix(1);
  }
  const size_t end = json.find('"');
  return end == std::string_view::npos ? std::string_view() : json.substr(0, end);
}

}  // namespace

std::string_view problem_code(const Response& response) {
  if (!response.field("Content-Type").starts_with("application/problem+json")) return {};
  return word_in(response.body, "code");
}

std::string_view problem_outcome(const Response& response) {
  return problem_code(response).empty() ? std::string_view() : word_in(response.body, "outcome");
}

bool is_not_applied(const Response& response) {
  return policy::is_not_applied(response.status, problem_code(response), problem_outcome(response));
}

std::string describe_refusal(const Response& response) {
  const std::string_view code = problem_code(response);
  return "HTTP status " + std::to_string(response.status) +
         (code.empty() ? ", which comes from a proxy and not from a node"
                       : " (" + std::string(code) + ")");
}

/// The text is OpenSSL's name for the alert. An earlier attempt in doubt makes the outcome unknown.
bool is_revoked_certificate(const Status& failure) {
  return failure.code() == StatusCode::kUnavailable &&
         failure.message().find("alert certificate revoked") != std::string::npos;
}

}  // namespace multiraft::client
