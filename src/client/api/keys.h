#pragma once
// The routes about keys. `group` is the number of a group, or empty for the sharded keyspace.

#include <string>
#include <string_view>
#include <utility>

#include "client/api/call.h"
#include "responses/keys.h"

namespace multiraft::client_api {

/// The path before /kv, /txn and /watch: "/v1/groups/7", or "/v1".
std::string keyspace_path(std::string_view group);
/// Proxies decode a path, merge its slashes and resolve its dots, so only a key that none of this
/// changes goes into the path. Any other goes into the query, as key_base64.
std::string key_target(std::string_view group, std::string_view key);

/// The body of the response is the value.
inline Call<> get_value(std::string_view group, std::string_view key) {
  return {make_request("GET", key_target(group, key))};
}
inline Call<responses::Item<responses::Owned>> get_item(std::string_view group,
                                                        std::string_view key) {
  return {{"GET", key_target(group, key), {{"Accept", "application/json"}}, {}, {}},
          {"a key with its value"}};
}
inline Call<> put_value(std::string_view group, std::string_view key, std::string value) {
  return {{"PUT", key_target(group, key), {}, std::move(value), "application/octet-stream"}};
}
inline Call<> delete_key(std::string_view group, std::string_view key) {
  return {make_request("DELETE", key_target(group, key))};
}

// Call::with_key() adds the prefix, or the start and the end, to the next four.
inline Call<responses::KeyPage> scan_keys(std::string_view group) {
  return {make_request("GET", keyspace_path(group) + "/kv"), {"a page of keys", "items"}};
}
inline Call<responses::KeyPage> count_keys(std::string_view group) {
  return {make_request("GET", keyspace_path(group) + "/kv?count_only=true"),
          {"a number of keys", "count"}};
}
inline Call<> delete_span(std::string_view group) {
  return {make_request("DELETE", keyspace_path(group) + "/kv")};
}
/// Its request needs a sink.
inline Call<> watch_keys(std::string_view group) {
  return {make_request("GET", keyspace_path(group) + "/watch")};
}

inline Call<responses::TransactionResult<responses::Owned>> run_transaction(std::string_view group,
                                                                            std::string json_text) {
  return {{"POST", keyspace_path(group) + "/txn", {}, std::move(json_text), "application/json"},
          {"the result of a transaction", "succeeded"}};
}

}  // namespace multiraft::client_api
