#include "client/api/keys.h"

#include "base/base64.h"

namespace multiraft::client_api {
namespace {

bool survives_in_path(std::string_view key) {
  for (;;) {
    const std::string_view part = key.substr(0, key.find('/'));
    if (part.empty() || part == "." || part == "..") return false;
    if (client::percent_encode(part) != part) return false;
    if (part.size() == key.size()) return true;
    key.remove_prefix(part.size() + 1);
  }
}

}  // namespace

std::string keyspace_path(std::string_view group) {
  return group.empty() ? "/v1" : "/v1/groups" + segment(group);
}

std::string key_target(std::string_view group, std::string_view key) {
  // The server explains that a key cannot be empty.
  if (key.empty() || survives_in_path(key)) return keyspace_path(group) + "/kv/" + std::string(key);
  return keyspace_path(group) + "/kv?key_base64=" + encode_base64(key, Base64::kUrl);
}

}  // namespace multiraft::client_api
