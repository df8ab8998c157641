#include "rest/routes/schema.h"

#include <boost/json/array.hpp>
#include <string>
#include <utility>

namespace multiraft::rest {
namespace {

namespace json = boost::json;

json::object named_schema(std::string_view name, const json::object& types) {
  constexpr std::string_view kOrNull = " or null";
  if (name.ends_with(kOrNull)) {
    json::object schema = named_schema(name.substr(0, name.size() - kOrNull.size()), types);
    schema["nullable"] = true;
    return schema;
  }
  if (name.starts_with('[')) {
    return list_schema(named_schema(name.substr(1, name.size() - 2), types));
  }
  if (name.starts_with('\'')) {
    json::array words;
    each_word(name,
              [&](std::string_view word) { words.emplace_back(word.substr(1, word.size() - 2)); });
    return {{"type", "string"}, {"enum", std::move(words)}};
  }
  if (const json::value* type = types.if_contains(name)) return type->as_object();
  json::object reference;
  reference["$ref"] = "#/components/schemas/" + std::string(name);
  return reference;
}

json::object described_schema(std::string_view text, const json::object& types) {
  const size_t colon = text.find(": ");
  json::object schema = named_schema(text.substr(0, colon), types);
  if (colon == std::string_view::npos) return schema;
  return with_description(std::move(schema), text.substr(colon + 2));
}

json::object object_schema(const json::object& fields, const json::object& types, bool closed) {
  ObjectSchema object(types);
  for (const auto& field : fields) {
    std::string_view name = field.key();
    const Presence presence = name.ends_with('*')   ? Presence::kTextOrBase64
                              : name.ends_with('?') ? Presence::kOptional
                                                    : Presence::kRequired;
    if (presence != Presence::kRequired) name.remove_suffix(1);
    object.add(name, expand_schema(field.value(), types, closed), presence);
  }
  json::object schema = object.take();
  if (closed) schema["additionalProperties"] = false;
  return schema;
}

}  // namespace

json::object with_description(json::object schema, std::string_view text) {
  if (text.empty()) return schema;
  json::object described;
  if (schema.contains("$ref")) {
    // Readers ignore whatever stands beside a reference.
    described["allOf"].emplace_array().emplace_back(std::move(schema));
  } else {
    described = std::move(schema);
  }
  described["description"] = text;
  return described;
}

json::object list_schema(json::object item) {
  return {{"type", "array"}, {"items", std::move(item)}};
}

void ObjectSchema::add(std::string_view name, json::object schema, Presence presence) {
  properties_[name] = std::move(schema);
  if (presence == Presence::kRequired) required_.emplace_back(name);
  if (presence != Presence::kTextOrBase64) return;
  const std::string plain(name);
  properties_[plain + "_base64"] =
      described_schema("base64: In place of " + plain + ", for bytes that are not UTF-8", types_);
}

json::object ObjectSchema::take() {
  json::object schema{{"type", "object"}, {"properties", std::move(properties_)}};
  if (!required_.empty()) schema["required"] = std::move(required_);
  return schema;
}

json::object expand_schema(const json::value& brief, const json::object& types, bool closed) {
  if (brief.is_string()) return described_schema(brief.get_string(), types);
  if (brief.is_object()) return object_schema(brief.get_object(), types, closed);
  json::object schema;
  json::array& choices = schema["anyOf"].emplace_array();
  for (const json::value& choice : brief.as_array()) {
    choices.emplace_back(expand_schema(choice, types, closed));
  }
  return schema;
}

}  // namespace multiraft::rest
