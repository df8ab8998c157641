#pragma once
// The function of a route returns a Call: its request, and the type of its response.
//
//   const Reply<responses::Group> group = send(client, get_group("7"));
//   if (!group) return group.status();
//   use(group->members);

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/api/failure.h"
#include "client/api/field_types.h"
#include "multiraft/client.h"
#include "responses/reader.h"

namespace multiraft::client_api {

namespace json = boost::json;

/// The response of a route whose body is empty, is not JSON, or does not matter.
struct NoFields {
  static void fields(auto&, auto&) {}
};

/// What a successful response must look like. Anything else comes from a proxy.
struct Shape {
  std::string_view what{};   ///< For the error: "a list of nodes". Empty: any body will do.
  std::string_view field{};  ///< A field that the document always has. May be empty.
};

void add_parameter(client::Request& request, std::string_view name, std::string_view value);
void add_key_parameter(client::Request& request, std::string_view name, std::string_view key);

template <class Response = NoFields>
struct Call {
  client::Request request;
  Shape shape{};

  /// The client returns the first response, even if it asks to come back later.
  Call once() && {
    request.retry = false;
    return std::move(*this);
  }
  /// For a request with work in each of so many ranges. A thousand fit into the usual time limit.
  Call for_ranges(uint64_t count) && {
    constexpr uint64_t kMsPerRange = 3;
    request.extra_timeout_ms = static_cast<uint32_t>(count / 1'000 * 1'000 * kMsPerRange);
    return std::move(*this);
  }
  Call with_header(std::string name, std::string value) && {
    request.fields.push_back({std::move(name), std::move(value)});
    return std::move(*this);
  }
  /// Percent-encodes `value`, and adds nothing if it is empty.
  Call with_parameter(std::string_view name, std::string_view value) && {
    if (!value.empty()) add_parameter(request, name, value);
    return std::move(*this);
  }
  /// Also adds an empty key. A long one is sent as `name`_base64, so that two fit into a target.
  Call with_key(std::string_view name, std::string_view key) && {
    add_key_parameter(request, name, key);
    return std::move(*this);
  }
};

/// The request has no body if `body` is null.
client::Request make_request(std::string method, std::string target,
                             const json::value& body = nullptr);
/// "/a%2Fb" for "a/b".
std::string segment(std::string_view name);

/// FieldTypes::match() for the struct of a response.
using TypeCheck = bool (*)(const json::object& object, std::string_view required);

/// Fails unless the status is 2xx and the body has that shape and those types. Parses the body into
/// `document`.
MaybeFailure read_document(const Result<client::Response>& response, const Shape& shape,
                           TypeCheck has_types, json::value& document);

/// The struct of a successful response, or the failure.
template <class Response = NoFields>
class [[nodiscard]] Reply {
 public:
  Reply(Result<client::Response> response, const Shape& shape) {
    failure_ = read_document(response, shape, FieldTypes::match<Response>, document_);
    if (failure_) return;
    value_ = responses::from_json<Response>(document_);
    response_ = std::move(*response);
  }

  explicit operator bool() const { return !failure_; }
  const MaybeFailure& failure() const { return failure_; }
  /// As status_of().
  Status status() const { return failure_ ? status_of(*failure_) : Status::ok(); }

  // -- These are empty after a failure.
  Response& operator*() { return value_; }
  const Response& operator*() const { return value_; }
  Response* operator->() { return &value_; }
  const Response* operator->() const { return &value_; }
  /// The whole body, with the fields that the struct does not know.
  const json::value& document() const { return document_; }
  const client::Response& response() const { return response_; }

 private:
  MaybeFailure failure_;
  Response value_{};
  json::value document_;
  client::Response response_;
};

template <class Response>
Reply<Response> send(client::Client& client, Call<Response> call) {
  return {client.call(std::move(call.request)), call.shape};
}

/// Calls `visit` with each page of a list, until a request fails.
template <class Page>
MaybeFailure for_each_page(client::Client& client, const Call<Page>& first, const auto& visit) {
  std::string token;
  do {
    Reply<Page> page = send(client, Call<Page>(first).with_parameter("page_token", token));
    if (!page) return page.failure();
    token = page->next_page_token.value_or("");
    visit(*page);
  } while (!token.empty());
  return std::nullopt;
}

}  // namespace multiraft::client_api
