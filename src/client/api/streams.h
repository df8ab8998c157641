#pragma once
// The routes with which a tool holds a snapshot, or consumes a feed.

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/span.h"
#include "client/api/call.h"
#include "responses/history.h"

namespace multiraft::client_api {

/// Limits a scan or a watch to these keys.
template <class Response>
Call<Response> within(Span keys, Call<Response> call) {
  if (!keys.start.empty()) add_key_parameter(call.request, "start", keys.start);
  if (!keys.end.empty()) add_key_parameter(call.request, "end", keys.end);
  return call;
}

inline Call<responses::KeyspaceSnapshot> create_snapshot(const json::value& body) {
  return {make_request("POST", "/v1/snapshots", body), {"a snapshot", "position"}};
}
inline Call<> renew_snapshot(std::string_view id, uint64_t ttl_seconds) {
  return {make_request("PATCH", "/v1/snapshots" + segment(id), json::object{{"ttl", ttl_seconds}})};
}
inline Call<> release_snapshot(std::string_view id) {
  return {make_request("DELETE", "/v1/snapshots" + segment(id))};
}

inline Call<> restart_feed(std::string_view name) {
  return {make_request("POST", "/v1/feeds" + segment(name) + "/restart")};
}
inline Call<responses::FeedSession> open_feed(std::string_view name, const json::value& body) {
  return {make_request("POST", "/v1/feeds" + segment(name) + "/open", body),
          {"the session of a feed", "session"}};
}
/// Its request needs a sink.
inline Call<> read_feed(std::string_view name, const json::value& body) {
  return {make_request("POST", "/v1/feeds" + segment(name) + "/read", body)};
}

}  // namespace multiraft::client_api
