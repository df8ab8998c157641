#pragma once
// Puts JSON into requests, and gives the commands the functions that read it from responses.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>

#include "multiraft/client.h"
#include "responses/json_fields.h"

namespace multiraft::cli {

namespace json = boost::json;

/// The request has no body if `body` is null.
client::Request make_request(std::string method, std::string target,
                             const json::value& body = nullptr);
/// A POST whose body is serialized already.
client::Request make_post(std::string target, std::string json_text);

using responses::bytes_in;
using responses::find_field;
using responses::find_list;
using responses::has_too_many_values;
using responses::kJsonValuesMax;
using responses::list_in;
using responses::parse_json;
using responses::text_in;

/// Sets the field that bytes_in() reads.
void put_bytes(json::object& item, const std::string& name, std::string_view bytes);
/// The ids of the nodes that have a group or a range.
json::array member_ids(const json::value& group);
/// Empty if health does not have a problem with this code.
std::string problem_summary(const json::value& health, std::string_view code);

}  // namespace multiraft::cli
