#pragma once
// The routes about groups and ranges.

#include <string>
#include <string_view>

#include "client/api/call.h"
#include "responses/groups.h"
#include "responses/operations.h"
#include "responses/top_ranges.h"

namespace multiraft::client_api {

inline Call<responses::Group> get_group(std::string_view group) {
  return {make_request("GET", "/v1/groups" + segment(group)), {"a group"}};
}
inline Call<responses::Groups> list_groups() {
  return {make_request("GET", "/v1/groups?limit=1000"), {"a list of groups", "groups"}};
}
/// For a list of groups, the document is a list of responses::GroupCreation.
inline Call<responses::CreatedGroup> create_group(const json::value& body) {
  return {make_request("POST", "/v1/groups", body)};
}
inline Call<responses::Group> change_group(std::string_view group, const json::value& body) {
  return {make_request("PATCH", "/v1/groups" + segment(group), body)};
}
inline Call<responses::OperationReference> delete_group(std::string_view group) {
  return {make_request("DELETE", "/v1/groups" + segment(group))};
}
inline Call<responses::Members> transfer_leader(std::string_view group, const json::value& body) {
  return {make_request("POST", "/v1/groups" + segment(group) + "/leader", body)};
}
inline Call<responses::RaftSnapshot> take_raft_snapshot(std::string_view group) {
  return {make_request("POST", "/v1/groups" + segment(group) + "/snapshot")};
}
/// Its request needs a sink.
inline Call<> download_group(std::string_view group) {
  return {make_request("GET", "/v1/groups" + segment(group) + "/backup")};
}

inline Call<responses::Members> list_members(std::string_view group) {
  return {make_request("GET", "/v1/groups" + segment(group) + "/members"),
          {"a list of members", "members"}};
}
inline Call<responses::OperationReference> add_member(std::string_view group,
                                                      const json::value& body) {
  return {make_request("POST", "/v1/groups" + segment(group) + "/members", body)};
}
inline Call<responses::OperationReference> replace_members(std::string_view group,
                                                           const json::value& body) {
  return {make_request("PUT", "/v1/groups" + segment(group) + "/members", body)};
}
inline Call<responses::OperationReference> change_member(std::string_view group,
                                                         std::string_view node,
                                                         const json::value& body) {
  return {make_request("PATCH", "/v1/groups" + segment(group) + "/members" + segment(node), body)};
}
inline Call<responses::OperationReference> remove_member(std::string_view group,
                                                         std::string_view node) {
  return {make_request("DELETE", "/v1/groups" + segment(group) + "/members" + segment(node))};
}

inline Call<responses::Range> get_range(std::string_view range) {
  return {make_request("GET", "/v1/ranges" + segment(range)), {"a range"}};
}
inline Call<responses::Ranges> list_ranges() {
  return {make_request("GET", "/v1/ranges?limit=1000"), {"a list of ranges", "ranges"}};
}
/// Its field `total` is the number of ranges.
inline Call<responses::Ranges> count_ranges() {
  return {make_request("GET", "/v1/ranges?limit=1&page=1"), {"a list of ranges", "ranges"}};
}
inline Call<responses::TopRanges> list_top_ranges(uint64_t limit) {
  return {make_request("GET", "/v1/ranges/top?limit=" + std::to_string(limit)),
          {"a list of ranges", "busiest"}};
}
/// Lists only the range that holds the key.
inline Call<responses::Ranges> find_range(std::string_view key) {
  return {make_request("GET", "/v1/ranges?key=" + client::percent_encode(key)),
          {"a list of ranges", "ranges"}};
}
inline Call<responses::Ranges> split_ranges(const json::value& body) {
  return {make_request("POST", "/v1/ranges/split", body)};
}
inline Call<> release_boundaries(const json::value& body) {
  return {make_request("POST", "/v1/ranges/release", body)};
}
inline Call<responses::OperationReference> move_replica(std::string_view range,
                                                        const json::value& body) {
  return {make_request("POST", "/v1/ranges" + segment(range) + "/move", body)};
}
inline Call<responses::OperationReference> merge_range(std::string_view range) {
  return {make_request("POST", "/v1/ranges" + segment(range) + "/merge")};
}

}  // namespace multiraft::client_api
