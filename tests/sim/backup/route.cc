#include "route.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/assert.h"
#include "base/base64.h"
#include "http/uri.h"
#include "responses/json_fields.h"

namespace multiraft::backup_sim {

namespace json = boost::json;
using client::Response;

Route::Route(const client::Request& whole) : request(whole) {
  const size_t mark = request.target.find('?');
  path = absl::StrSplit(request.target.substr(0, mark), '/');
  path.resize(std::max<size_t>(path.size(), 5));
  if (mark != std::string::npos) query = "&" + request.target.substr(mark + 1);
  if (collection() != "backups") body = responses::parse_json(request.body);
}

std::string Route::parameter(const std::string& parameter_name) const {
  const size_t at = query.find("&" + parameter_name + "=");
  if (at == std::string::npos) return {};
  const size_t begin = at + parameter_name.size() + 2;
  std::string value;
  MR_ASSERT(http::percent_decode(query.substr(begin, query.find('&', begin) - begin), value));
  return value;
}

std::string Route::key_parameter(const std::string& parameter_name) const {
  const std::string encoded = parameter(parameter_name + "_base64");
  return encoded.empty() ? parameter(parameter_name) : decode_base64(encoded).value_or("");
}

Response respond(int status, std::string body) {
  return {status, {}, std::move(body), "node:9001"};
}

Response respond_with(const json::value& document) {
  return respond(200, json::serialize(document));
}

Response problem(int status, const std::string& code, const std::string& detail) {
  Response response = respond(status, json::serialize(json::object{
                                          {"status", status}, {"code", code}, {"detail", detail}}));
  response.fields.push_back({"Content-Type", "application/problem+json"});
  return response;
}

Response respond_to(const registry::RegistryOutcome& outcome, int status) {
  using enum registry::RegistryCode;
  if (outcome.is_ok()) return respond(status);
  if (outcome.code == kInvalid) return problem(400, "bad_request", outcome.text);
  if (outcome.code == kNotFound) return problem(404, "not_found", outcome.text);
  const char* const code = outcome.code == kWrongLocation    ? "wrong_location"
                           : outcome.code == kWrongEpoch     ? "wrong_epoch"
                           : outcome.code == kWrongHead      ? "wrong_head"
                           : outcome.code == kFenceOverlaps  ? "fence_overlaps"
                           : outcome.code == kFenceTakenOver ? "fence_taken_over"
                                                             : "conflict";
  return problem(409, code, outcome.text);
}

uint64_t leading_number(const std::string& text) {
  uint64_t number = 0;
  const std::string digits = text.substr(0, text.find_first_not_of("0123456789"));
  return absl::SimpleAtoi(digits, &number) ? number : 0;
}

}  // namespace multiraft::backup_sim
