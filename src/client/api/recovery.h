#pragma once
// The routes of recoveries, and of the copies that they set aside.

#include <string>
#include <string_view>
#include <utility>

#include "client/api/call.h"
#include "responses/recovery.h"

namespace multiraft::client_api {

inline Call<responses::RecoveryResult> recover(const json::value& body) {
  return {make_request("POST", "/v1/unsafe/recover?wait=10s", body), {"the result of a recovery"}};
}
inline Call<responses::RebuildResult> rebuild_registry(bool is_dry_run) {
  return {
      make_request("POST", "/v1/unsafe/rebuild-registry", json::object{{"dry_run", is_dry_run}}),
      {"a list of groups", "groups"}};
}

// These requests are forwarded, because this machine may be unable to reach that node.
inline Call<responses::SetAsideCopies> list_copies(std::string_view node) {
  return {make_request("GET", "/v1/nodes" + segment(node) + "/set-aside?forward=1"),
          {"a list of copies", "copies"}};
}
/// Its request needs a sink.
inline Call<> download_copy(std::string_view node, std::string_view copy) {
  return {make_request("GET",
                       "/v1/nodes" + segment(node) + "/set-aside" + segment(copy) + "?forward=1")};
}
inline Call<> delete_copy(std::string_view node, std::string_view copy) {
  return {make_request("DELETE",
                       "/v1/nodes" + segment(node) + "/set-aside" + segment(copy) + "?forward=1")};
}

}  // namespace multiraft::client_api
