#pragma once
// How the JSON of /v1 names groups.

#include <boost/json/value.hpp>

#include "base/range_groups.h"
#include "multiraft/types.h"

namespace multiraft::api {

/// A number, but a string for a range. Its id needs more than 53 bits, so jq and JavaScript would
/// round the number to the id of another range.
inline boost::json::value group_id_json(GroupId group) {
  if (is_range_group(group)) return boost::json::string(to_string(group));
  return group.value;
}

}  // namespace multiraft::api
