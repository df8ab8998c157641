#pragma once
// The routes about the whole cluster, its nodes and its operations.

#include <string>
#include <string_view>

#include "client/api/call.h"
#include "responses/cluster.h"
#include "responses/nodes.h"
#include "responses/operations.h"

namespace multiraft::client_api {

inline Call<> get_livez() { return {make_request("GET", "/livez")}; }
inline Call<responses::Health> get_health() {
  return {make_request("GET", "/v1/health"), {"a report on health", "status"}};
}

inline Call<responses::Cluster> get_cluster() {
  return {make_request("GET", "/v1/cluster"), {"the status of a cluster", "id"}};
}
inline Call<> get_metrics() { return {make_request("GET", "/metrics")}; }
inline Call<responses::Events> list_events() {
  return {make_request("GET", "/v1/events?limit=10000"), {"a list of events", "events"}};
}
inline Call<responses::Traffic> get_latest_traffic(std::string_view node) {
  return {make_request("GET", "/v1/traffic?limit=1&node=" + client::percent_encode(node)),
          {"a report on traffic"}};
}

inline Call<responses::Nodes> list_nodes() {
  return {make_request("GET", "/v1/nodes?limit=10000"), {"a list of nodes", "nodes"}};
}
inline Call<responses::Node> get_node(std::string_view node) {
  return {make_request("GET", "/v1/nodes" + segment(node)), {"a node"}};
}
inline Call<responses::OperationReference> remove_node(std::string_view node) {
  return {make_request("DELETE", "/v1/nodes" + segment(node))};
}
inline Call<responses::OperationReference> drain_node(std::string_view node) {
  return {make_request("POST", "/v1/nodes" + segment(node) + "/drain")};
}
inline Call<responses::OperationReference> undrain_node(std::string_view node) {
  return {make_request("DELETE", "/v1/nodes" + segment(node) + "/drain")};
}
inline Call<responses::Verdict> check_node_stop(std::string_view node) {
  return {make_request("GET", "/v1/nodes" + segment(node) + "/ok-to-stop"), {"a verdict", "ok"}};
}
inline Call<responses::Verdict> check_zone_stop(std::string_view zone) {
  return {make_request("GET", "/v1/zones" + segment(zone) + "/ok-to-stop"), {"a verdict", "ok"}};
}

inline Call<responses::Operations> list_operations() {
  return {make_request("GET", "/v1/operations?limit=10000"),
          {"a list of operations", "operations"}};
}
inline Call<responses::Operation> get_operation(std::string_view id) {
  return {make_request("GET", "/v1/operations" + segment(id)), {"an operation"}};
}
inline Call<> cancel_operation(std::string_view id) {
  return {make_request("DELETE", "/v1/operations" + segment(id))};
}

}  // namespace multiraft::client_api
