#pragma once
// How the JSON of /v1 names groups and nodes.

#include <boost/json/value.hpp>
#include <vector>

#include "base/range_groups.h"
#include "multiraft/types.h"

namespace multiraft::api {

/// A number, but a string for a range. Its id needs more than 53 bits, so jq and JavaScript would
/// round the number to the id of another range.
inline boost::json::value group_id_json(GroupId group) {
  if (is_range_group(group)) return boost::json::string(to_string(group));
  return group.value;
}

/// The ids of nodes or of explicit groups, as a list of numbers.
template <class Id>
boost::json::array numbers_json(const std::vector<Id>& ids) {
  boost::json::array list;
  for (const Id id : ids) list.emplace_back(id.value);
  return list;
}

}  // namespace multiraft::api
