#include "cli/key_request.h"

#include <algorithm>

#include "base/base64.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

constexpr std::string_view kKeyInQuery = "/kv?key_base64=";

bool survives_in_path(std::string_view key) {
  for (;;) {
    const std::string_view segment = key.substr(0, key.find('/'));
    if (segment.empty() || segment == "." || segment == "..") return false;
    if (client::percent_encode(segment) != segment) return false;
    if (segment.size() == key.size()) return true;
    key.remove_prefix(segment.size() + 1);
  }
}

}  // namespace

std::string key_target(const std::string& keyspace, std::string_view key) {
  // The server explains that a key cannot be empty.
  if (key.empty() || survives_in_path(key)) return keyspace + "/kv/" + std::string(key);
  return keyspace + std::string(kKeyInQuery) + encode_base64(key, Base64::kUrl);
}

std::optional<std::string> with_key_in_path(std::string_view target) {
  const size_t at = target.find(kKeyInQuery);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view query = target.substr(at + kKeyInQuery.size());
  const size_t key_end = std::min(query.find('&'), query.size());
  const std::optional<std::string> key = decode_base64(query.substr(0, key_end));
  if (!key) return std::nullopt;
  std::string result = std::string(target.substr(0, at)) + "/kv/" + client::percent_encode(*key);
  if (key_end < query.size()) result += "?" + std::string(query.substr(key_end + 1));
  return result;
}

bool refuses_key_in_query(const client::Response& response) {
  if (client::problem_code(response).empty()) return false;
  return response.status == 405 ||
         (response.status == 400 && response.body.find("key_base64") != std::string::npos);
}

}  // namespace multiraft::cli
