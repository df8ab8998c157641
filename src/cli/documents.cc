#include "cli/documents.h"

#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "base/utf8.h"

namespace multiraft::cli {

client::Request make_request(std::string method, std::string target, const json::value& body) {
  if (body.is_null()) return {std::move(method), std::move(target), {}, {}, {}};
  return {std::move(method), std::move(target), {}, json::serialize(body), "application/json"};
}

client::Request make_post(std::string target, std::string json_text) {
  return {"POST", std::move(target), {}, std::move(json_text), "application/json"};
}

void put_bytes(json::object& item, const std::string& name, std::string_view bytes) {
  if (is_utf8(bytes)) {
    item[name] = bytes;
  } else {
    item[name + "_base64"] = encode_base64(bytes);
  }
}

json::array member_ids(const json::value& group) {
  json::array ids;
  for (const json::value& member : list_in(group, "members")) ids.push_back(member.at("id"));
  return ids;
}

std::string problem_summary(const json::value& health, std::string_view code) {
  for (const json::value& problem : list_in(health, "problems")) {
    if (text_in(problem, "code") == code) return text_in(problem, "summary");
  }
  return {};
}

}  // namespace multiraft::cli
