#pragma once
// The routes with which backups are reported, restored and rolled back.

#include <string>
#include <string_view>
#include <utility>

#include "client/api/call.h"
#include "responses/backups.h"
#include "responses/fences.h"
#include "responses/groups.h"
#include "responses/restores.h"

namespace multiraft::client_api {

inline Call<responses::BackupRecord> report_backup(std::string_view name, const json::value& body) {
  return {make_request("PUT", "/v1/backups" + segment(name), body),
          {"the record of a backup", "name"}};
}
inline Call<responses::BackupRecord> add_backup_event(std::string_view name,
                                                      const json::value& body) {
  return {make_request("POST", "/v1/backups" + segment(name) + "/events", body),
          {"the record of a backup", "name"}};
}
inline Call<> begin_epoch(std::string_view previous) {
  return {make_request("POST", "/v1/cluster/epoch", json::object{{"previous", previous}})};
}

inline Call<responses::Restores> list_restores() {
  return {make_request("GET", "/v1/restores"), {"a list of restores", "restores"}};
}
inline Call<> update_restore(std::string json_text) {
  return {{"POST", "/v1/restores", {}, std::move(json_text), "application/json"}};
}
/// Like find_range(), but for a key of any length, or an empty one.
inline Call<responses::Ranges> locate_key(std::string_view key) {
  Call<responses::Ranges> call{make_request("GET", "/v1/ranges"), {"a list of ranges", "ranges"}};
  return key.empty() ? std::move(call).with_parameter("limit", "1")
                     : std::move(call).with_key("key", key);
}
/// `command` is an encoded kv::Load.
inline Call<> load_piece(std::string_view group, std::string command) {
  return {{"POST",
           "/v1/groups" + segment(group) + "/load",
           {},
           std::move(command),
           "application/octet-stream"}};
}
inline Call<> restore_token(std::string_view user, std::string_view id, const json::value& body) {
  return {make_request("PUT", "/v1/auth/users" + segment(user) + "/tokens" + segment(id), body)};
}

inline Call<responses::Fence> create_fence(const json::value& body) {
  return {make_request("POST", "/v1/fences", body), {"a write fence", "id"}};
}
inline Call<responses::Fence> change_fence(std::string_view id, const json::value& body) {
  return {make_request("POST", "/v1/fences" + segment(id), body), {"a write fence", "id"}};
}
inline Call<> lift_fence(std::string_view id, std::string_view holder) {
  return {make_request("DELETE",
                       "/v1/fences" + segment(id) + "?holder=" + client::percent_encode(holder))};
}
inline Call<> write_behind_fence(std::string_view id, const json::value& body) {
  return {make_request("POST", "/v1/fences" + segment(id) + "/writes", body)};
}

}  // namespace multiraft::client_api
