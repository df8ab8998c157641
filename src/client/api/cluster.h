#pragma once
// The routes about the whole cluster and its nodes.

#include <string>
#include <string_view>

#include "client/api/call.h"
#include "responses/cluster.h"

namespace multiraft::client_api {

inline Call<> get_livez() { return {make_request("GET", "/livez")}; }
inline Call<responses::Health> get_health() {
  return {make_request("GET", "/v1/health"), {"a report on health", "status"}};
}

}  // namespace multiraft::client_api
