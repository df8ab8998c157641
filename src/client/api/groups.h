#pragma once
// The routes about groups and ranges.

#include <string>
#include <string_view>

#include "client/api/call.h"
#include "responses/groups.h"

namespace multiraft::client_api {

inline Call<responses::Group> get_group(std::string_view group) {
  return {make_request("GET", "/v1/groups" + segment(group)), {"a group"}};
}
inline Call<responses::Range> get_range(std::string_view range) {
  return {make_request("GET", "/v1/ranges" + segment(range)), {"a range"}};
}

}  // namespace multiraft::client_api
