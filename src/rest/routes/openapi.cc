// Describes the routes as an OpenAPI document, with the structs of src/responses and the files of
// src/api/openapi.

#include "rest/openapi.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "api/problem.h"
#include "api/text.h"
#include "base/assert.h"
#include "http/bundle.h"
#include "rest/routes/response_schemas.h"
#include "rest/routes/route.h"
#include "rest/routes/schema.h"

namespace multiraft::embedded {
std::string_view openapi_answers();
std::string_view openapi_fields();
std::string_view openapi_operations();
std::string_view openapi_requests();
}  // namespace multiraft::embedded

namespace multiraft::rest {
namespace {

namespace json = boost::json;

/// Any answer may have these header fields.
constexpr std::string_view kFieldsOfAnswers =
    "X-Request-Id Multiraft-Served-By Multiraft-Cluster Multiraft-Group Multiraft-Range "
    "Multiraft-Term Multiraft-Index Multiraft-Leader Multiraft-Time";
constexpr std::string_view kFieldsOfProblems =
    "Allow ETag Idempotency-Replayed Location Retry-After WWW-Authenticate";

/// The media types of a body, separated by spaces.
std::string_view media_types(Body body) {
  switch (body) {
    case Body::kNone:
      break;
    case Body::kJson:
    case Body::kJsonList:
    case Body::kJsonValues:
    case Body::kJsonPosition:
      return "application/json";
    case Body::kValue:
    case Body::kBackup:
      return "application/octet-stream";
    case Body::kValueOrJson:
      return "application/octet-stream application/json";
    case Body::kBundle:
      return http::kBundleType;
    case Body::kText:
      return "text/plain";
    case Body::kWebPage:
      return "text/html text/plain text/javascript text/css image/svg+xml";
    case Body::kEvents:
      return "text/event-stream";
    case Body::kJsonOrEvents:
      return "application/json text/event-stream";
  }
  return {};
}

json::object reference_to(std::string_view kind, std::string_view name) {
  json::object reference;
  reference["$ref"] = "#/components/" + std::string(kind) + "/" + std::string(name);
  return reference;
}

/// Empty if it is missing.
std::string_view text_at(const json::object& object, std::string_view name) {
  const json::value* text = object.if_contains(name);
  return text != nullptr ? std::string_view(text->as_string()) : std::string_view();
}

/// What the files lack is left out, so that a mistake in them fails a test and never a node.
class OpenApiWriter {
 public:
  json::object operation(const Route& route, const std::string& path) const {
    const json::value* found =
        operations_.if_contains(std::string(http::method_name(route.method)) + " " + path);
    const json::object details = found != nullptr ? found->as_object() : json::object();
    json::object out{{"operationId", text_at(details, "id")},
                     {"summary", route.summary},
                     {"parameters", parameters(route, path, text_at(details, "reads"))},
                     {"responses", responses(route, details)}};
    if (route.takes != Body::kNone) {
      out["requestBody"] = {
          {"required", true},
          {"content", content(media_types(route.takes), text_at(details, "takes"))}};
    }
    if (route.access == Access::kAnyone) out["security"].emplace_array();
    return out;
  }

  json::object components() const {
    json::object out;
    json::object schemas = response_schemas(section("types"));
    for (const bool closed : {true, false}) {
      const json::value file =
          json::parse(closed ? embedded::openapi_requests() : embedded::openapi_answers());
      for (const auto& each : file.as_object()) {
        schemas[each.key()] = expand_schema(each.value(), section("types"), closed);
      }
    }
    out["schemas"] = std::move(schemas);
    json::object headers;
    for (const auto& field : section("answers")) headers[field.key()] = described(field.value());
    out["headers"] = std::move(headers);
    out["responses"].emplace_object()["Problem"] =
        response("A problem (RFC 9457)", kFieldsOfProblems, api::kProblemType, "Problem");
    out["securitySchemes"] = {{"token", {{"type", "http"}, {"scheme", "bearer"}}},
                              {"basic", {{"type", "http"}, {"scheme", "basic"}}}};
    return out;
  }

 private:
  const json::object& section(std::string_view name) const { return fields_.at(name).as_object(); }

  /// Parameters and header fields have their description beside the schema.
  json::object described(const json::value& brief) const {
    json::object schema = expand_schema(brief, section("types"));
    json::object out;
    if (const json::value* text = schema.if_contains("description")) out["description"] = *text;
    schema.erase("description");
    out["schema"] = std::move(schema);
    return out;
  }

  json::array parameters(const Route& route, std::string_view path, std::string_view reads) const {
    json::array list;
    const auto add = [&](std::string_view name, std::string_view place) {
      const json::value* brief = section(place == "header" ? "requests" : place).if_contains(name);
      json::object parameter = brief != nullptr ? described(*brief) : json::object();
      parameter["name"] = name;
      parameter["in"] = place;
      parameter["required"] = place == "path";
      list.emplace_back(std::move(parameter));
    };
    for (size_t at = path.find('{'); at != std::string_view::npos; at = path.find('{', at + 1)) {
      add(path.substr(at + 1, path.find('}', at) - at - 1), "path");
    }
    each_word(route.query, [&](std::string_view name) { add(name, "query"); });
    if (route.family.subject == Subject::kKeyspace && !route.family.is_coordinated_here()) {
      add("redirect", "query");
    } else if (path.find("{group}") != std::string_view::npos) {
      add("forward", "query");
      add("redirect", "query");
    }
    if (route.takes_conditions()) {
      add("If-Match", "header");
      add("If-None-Match", "header");
    }
    if (route.remembers_idempotency_key()) {
      each_word("Idempotency-Key Idempotency-Time Idempotency-Retry",
                [&](std::string_view name) { add(name, "header"); });
    }
    add("Multiraft-Cluster", "header");
    add("Multiraft-Timeout", "header");
    if (route.family.subject != Subject::kCluster &&
        route.family.counted_as != RouteClass::kManagement) {
      add("Multiraft-Leader-Wait", "header");
    }
    each_word(reads, [&](std::string_view name) { add(name, "header"); });
    return list;
  }

  json::object content(std::string_view types, std::string_view schema_name) const {
    json::object out;
    each_word(types, [&](std::string_view type) {
      const bool is_json = type.ends_with("json");
      const json::value name(is_json ? schema_name : "string");
      json::object schema = expand_schema(name, section("types"));
      if (type.ends_with("octet-stream") || type == http::kBundleType) schema["format"] = "binary";
      if (type.ends_with("event-stream")) {
        schema["description"] = schema_name == "Change"
                                    ? "The events put and delete with a Change, checkpoint with a "
                                      "Checkpoint if requested, progress, lagging. A feed adds "
                                      "delete_span with a DeletedSpan, and idle with a Checkpoint"
                                    : "Events that are named by their severity, with an Event";
      }
      out[type].emplace_object()["schema"] = std::move(schema);
    });
    return out;
  }

  json::object response(std::string_view description, std::string_view fields,
                        std::string_view types, std::string_view schema_name) const {
    json::object headers;
    for (const std::string_view names : {kFieldsOfAnswers, fields}) {
      each_word(names,
                [&](std::string_view name) { headers[name] = reference_to("headers", name); });
    }
    json::object out{{"description", description}, {"headers", std::move(headers)}};
    if (!types.empty()) out["content"] = content(types, schema_name);
    return out;
  }

  json::object responses(const Route& route, const json::object& details) const {
    json::object out;
    each_word(route.answers, [&](std::string_view word) {
      uint64_t status = 0;
      MR_ASSERT(api::parse_number(word, status));
      const std::string_view phrase = http::reason_phrase(static_cast<uint16_t>(status));
      const std::string_view sets = text_at(details, "sets");
      const std::string_view own = text_at(details, word);
      if (status == 202) {
        out[word] = response(phrase, "Location", media_types(Body::kJson),
                             own.empty() ? "OperationReference" : own);
      } else if (status == 204 || status == 302 || status == 304) {
        out[word] = response(phrase, sets, {}, {});
      } else if (status < 300) {
        out[word] = response(phrase, sets, media_types(route.returns),
                             own.empty() ? text_at(details, "returns") : own);
      } else if (route.family.counted_as == RouteClass::kProbe) {
        out[word] = response(phrase, kFieldsOfProblems,
                             std::string(api::kProblemType) + " text/plain", "Problem");
      } else {
        out[word] = reference_to("responses", "Problem");
      }
    });
    out["default"] = reference_to("responses", "Problem");
    return out;
  }

  const json::object fields_ = json::parse(embedded::openapi_fields()).as_object();
  const json::object operations_ = json::parse(embedded::openapi_operations()).as_object();
};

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
  const OpenApiWriter writer;
  json::object paths;
  for (const Route& route : all_routes()) {
    const std::string path = documented_path(route);
    json::value& methods = paths[path];
    if (!methods.is_object()) methods.emplace_object();
    methods.get_object()[word_of(route.method)] = writer.operation(route, path);
  }
  // A cluster without -security_dir needs no credentials.
  const json::object document = {{"openapi", "3.0.3"},
                                 {"info", {{"title", "multiraft"}, {"version", version}}},
                                 {"security", json::parse(R"([{"token":[]},{"basic":[]},{}])")},
                                 {"paths", std::move(paths)},
                                 {"components", writer.components()}};
  return json::serialize(document) + "\n";
}

}  // namespace multiraft::rest
