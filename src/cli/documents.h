#pragma once
// Prepares the documents of responses for the output. Commands decide by the structs instead.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "responses/cluster.h"
#include "responses/groups.h"
#include "responses/json_fields.h"

namespace multiraft::cli {

namespace json = boost::json;
using responses::parse_json;

/// The objects in the list `field`, as rows to which a command may add cells.
json::array rows_of(const json::value& document, std::string_view field);
/// Sets the field `name`, or `name`_base64 for bytes that are not UTF-8.
void put_bytes(json::object& item, const std::string& name, std::string_view bytes);
/// The ids of the nodes that have a group or a range.
json::array member_ids(const std::vector<responses::Member>& members);
/// Empty if health does not have a problem with this code.
std::string problem_summary(const responses::Health& health, std::string_view code);

}  // namespace multiraft::cli
