#include "client/api/call.h"

#include <boost/json/serialize.hpp>

#include "base/base64.h"

namespace multiraft::client_api {
namespace {

bool has_shape(const json::value& document, const Shape& shape) {
  const json::object* object = document.if_object();
  if (object == nullptr || !(shape.field.empty() || object->contains(shape.field))) return false;
  // A struct would lack a token of another type, so that the page would pass for the last one.
  const json::value* token = object->if_contains("next_page_token");
  return token == nullptr || token->is_string();
}

}  // namespace

client::Request make_request(std::string method, std::string target, const json::value& body) {
  if (body.is_null()) return {std::move(method), std::move(target), {}, {}, {}};
  return {std::move(method), std::move(target), {}, json::serialize(body), "application/json"};
}

void add_parameter(client::Request& request, std::string_view name, std::string_view value) {
  request.target += request.target.find('?') == std::string::npos ? '?' : '&';
  request.target.append(name).append("=").append(client::percent_encode(value));
}

void add_key_parameter(client::Request& request, std::string_view name, std::string_view key) {
  constexpr size_t kLongKeyBytes = 1024;
  if (key.size() < kLongKeyBytes) return add_parameter(request, name, key);
  add_parameter(request, std::string(name) + "_base64", encode_base64(key, Base64::kUrl));
}

std::string segment(std::string_view name) { return "/" + client::percent_encode(name); }

MaybeFailure read_document(const Result<client::Response>& response, const Shape& shape,
                           TypeCheck has_types, json::value& document) {
  // Nodes send no HTML pages. A proxy does, for example to ask for a password.
  if (!response || response->status / 100 != 2 ||
      response->field("Content-Type").starts_with("text/html")) {
    return MaybeFailure(std::in_place, response);
  }
  document = responses::parse_json(response->body);
  if (shape.what.empty()) return std::nullopt;
  if (has_shape(document, shape) && has_types(document.get_object(), shape.field))
    return std::nullopt;
  document = nullptr;
  const std::string fault =
      responses::has_too_many_values(response->body)
          ? " is too large: a JSON document has at most " +
                std::to_string(responses::kJsonValuesMax) + " names and values"
          : " is not " + std::string(shape.what) + "; check the endpoint and any proxy before it";
  return Status(StatusCode::kInternal, "the response from " + response->endpoint + fault);
}

}  // namespace multiraft::client_api
