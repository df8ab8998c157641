#pragma once
// The routes about placement and its rules.

#include <string>
#include <string_view>
#include <utility>

#include "client/api/call.h"
#include "responses/placement.h"

namespace multiraft::client_api {

inline Call<responses::Placement> get_placement() {
  return {make_request("GET", "/v1/placement"), {"the state of placement", "paused"}};
}
inline Call<responses::Placement> force_placement() {
  return {make_request("PUT", "/v1/placement", json::object{{"force", true}})};
}
inline Call<> pause_placement(bool is_paused) {
  return {make_request("PUT", "/v1/placement", json::object{{"paused", is_paused}})};
}

inline Call<responses::Rules> list_rules() {
  return {make_request("GET", "/v1/placement/rules"), {"a list of rules", "rules"}};
}
inline Call<responses::Rule> put_rule(std::string_view id, const json::value& body) {
  return {make_request("PUT", "/v1/placement/rules" + segment(id), body)};
}
inline Call<> delete_rule(std::string_view id) {
  return {make_request("DELETE", "/v1/placement/rules" + segment(id))};
}

}  // namespace multiraft::client_api
