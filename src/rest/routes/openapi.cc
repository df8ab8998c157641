// Describes the routes as an OpenAPI document.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "api/problem.h"
#include "api/text.h"
#include "base/assert.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;

/// Calls `take` for each word of a list separated by spaces.
template <class Take>
void each_word(std::string_view words, Take take) {
  while (!words.empty()) {
    const size_t end = words.find(' ');
    take(words.substr(0, end));
    words.remove_prefix(end == std::string_view::npos ? words.size() : end + 1);
  }
}

json::object openapi_parameter(std::string_view name, std::string_view place) {
  return {{"name", name},
          {"in", place},
          {"required", place == "path"},
          {"schema", {{"type", "string"}}}};
}

/// The media types of a body, separated by spaces.
std::string_view media_types(Body body) {
  switch (body) {
    case Body::kNone:
      break;
    case Body::kJson:
    case Body::kJsonList:
    case Body::kJsonValues:
      return "application/json";
    case Body::kValue:
    case Body::kBackup:
      return "application/octet-stream";
    case Body::kValueOrJson:
      return "application/octet-stream application/json";
    case Body::kText:
      return "text/plain";
    case Body::kEvents:
      return "text/event-stream";
    case Body::kJsonOrEvents:
      return "application/json text/event-stream";
  }
  return {};
}

json::object openapi_content(std::string_view types) {
  json::object content;
  each_word(types, [&](std::string_view type) {
    json::object schema{{"type", type.ends_with("json") ? "object" : "string"}};
    if (type.ends_with("octet-stream")) schema["format"] = "binary";
    content[type].emplace_object()["schema"] = std::move(schema);
  });
  return content;
}

/// The media types of the answer with this status.
std::string_view answer_types(const Route& route, uint64_t status) {
  if (status == 202) return media_types(Body::kJson);  // Names the operation that goes on.
  if (status == 204 || status == 304) return {};
  return status < 300 ? media_types(route.returns) : api::kProblemType;
}

json::object openapi_operation(const Route& route, std::string_view path) {
  json::array parameters;
  for (size_t at = path.find('{'); at != std::string_view::npos; at = path.find('{', at + 1)) {
    parameters.push_back(
        openapi_parameter(path.substr(at + 1, path.find('}', at) - at - 1), "path"));
  }
  each_word(route.query,
            [&](std::string_view name) { parameters.push_back(openapi_parameter(name, "query")); });
  json::object responses;
  each_word(route.answers, [&](std::string_view word) {
    uint64_t status = 0;
    MR_ASSERT(api::parse_number(word, status));
    json::object& response = responses[word].emplace_object();
    response["description"] = http::reason_phrase(static_cast<uint16_t>(status));
    const std::string_view types = answer_types(route, status);
    if (!types.empty()) response["content"] = openapi_content(types);
  });
  responses["default"] = {{"description", "A problem (RFC 9457)"},
                          {"content", openapi_content(api::kProblemType)}};
  json::object operation{{"summary", route.summary},
                         {"parameters", std::move(parameters)},
                         {"responses", std::move(responses)}};
  if (route.takes != Body::kNone) {
    operation["requestBody"].emplace_object()["content"] =
        openapi_content(media_types(route.takes));
  }
  return operation;
}

/// OpenAPI uses lower case for methods.
std::string word_of(http::Method method) {
  std::string word(http::method_name(method));
  for (char& c : word) c = static_cast<char>(c + ('a' - 'A'));
  return word;
}

}  // namespace

std::string documented_path(const Route& route) {
  std::string path(route.path);
  for (size_t at = path.find(':'); at != std::string::npos; at = path.find(':', at)) {
    path.erase(at, path.find('}', at) - at);
  }
  return path;
}

std::string openapi_text(std::string_view version) {
  json::object paths;
  for (const Route& route : all_routes()) {
    const std::string path = documented_path(route);
    json::value& methods = paths[path];
    if (!methods.is_object()) methods.emplace_object();
    methods.get_object()[word_of(route.method)] = openapi_operation(route, path);
  }
  const json::object document = {{"openapi", "3.0.3"},
                                 {"info", {{"title", "multiraft"}, {"version", version}}},
                                 {"paths", std::move(paths)}};
  return json::serialize(document) + "\n";
}

}  // namespace multiraft::rest
