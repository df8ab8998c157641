#include "backup/agent/fence_client.h"

#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "registry/fence.h"
#include "responses/json_fields.h"

namespace multiraft::agent {
namespace {

namespace json = boost::json;

client::Request fence_request(const std::string& path, const json::object& body) {
  return {"POST", "/v1/fences" + path, {}, json::serialize(body), "application/json"};
}

backup::Failure unexpected_fence_response() {
  return Status(StatusCode::kInternal,
                "the response has no valid write fence; check the endpoint and any proxy");
}

backup::MaybeFailure read_fence(const json::value& item, Fence& fence) {
  using responses::text_in;
  const std::string phase = text_in(item, "phase");
  if (text_in(item, "id").empty() || phase.empty()) return unexpected_fence_response();
  fence = {.id = text_in(item, "id"),
           .token = text_in(item, "token"),
           .span = {responses::bytes_in(item, "start"), responses::bytes_in(item, "end")},
           .holder = text_in(item, "holder"),
           // An unknown phase must not pass for one in which no key has changed.
           .phase = phase == "writes"    ? Fence::Phase::kWrites
                    : phase == "lifting" ? Fence::Phase::kLifting
                                         : Fence::Phase::kAll,
           .note = text_in(item, "note")};
  return std::nullopt;
}

backup::MaybeFailure call_for_fence(client::Client& client, client::Request request, Fence& fence) {
  Result<client::Response> response = client.call(std::move(request));
  if (!response || response->status != 200) return response;
  return read_fence(responses::parse_json(response->body), fence);
}

Status change_fence(client::Client& client, const json::object& body, Fence& fence) {
  const auto failure = call_for_fence(client, fence_request("/" + fence.id, body), fence);
  return failure ? backup::status_of(*failure) : Status::ok();
}

}  // namespace

bool Fence::is_loss() const { return holder == registry::kLossHolder; }

backup::MaybeFailure list_fences(client::Client& client, FenceList& list, bool retries) {
  list = {};
  client::Request request{"GET", "/v1/fences", {}, {}, {}};
  request.retry = retries;
  Result<client::Response> response = client.call(std::move(request));
  if (!response || response->status != 200) return response;
  const json::value document = responses::parse_json(response->body);
  if (responses::find_list(document, "fences") == nullptr) return unexpected_fence_response();
  list.epoch = responses::text_in(document, "epoch");
  for (const json::value& item : responses::list_in(document, "fences")) {
    if (auto failure = read_fence(item, list.fences.emplace_back())) return failure;
  }
  return std::nullopt;
}

backup::MaybeFailure create_fence(client::Client& client, const KeySpan& span,
                                  const std::string& holder, const std::string& note,
                                  Fence& fence) {
  json::object body{{"holder", holder}, {"note", note}};
  if (!span.start.empty()) body["start_base64"] = encode_base64(span.start);
  if (!span.end.empty()) body["end_base64"] = encode_base64(span.end);
  client::Request request = fence_request("", body);
  request.retry = false;
  return call_for_fence(client, std::move(request), fence);
}

Status take_fence_over(client::Client& client, const std::string& holder, Fence& fence) {
  return change_fence(client, {{"holder", holder}, {"replaces", fence.holder}}, fence);
}

Status check_fence(client::Client& client, Fence& fence) {
  return change_fence(client, json::object{{"holder", fence.holder}}, fence);
}

Status close_fence_to_reads(client::Client& client, const std::string& note, Fence& fence) {
  return change_fence(client, {{"holder", fence.holder}, {"phase", "all"}, {"note", note}}, fence);
}

Status lift_fence(client::Client& client, const Fence& fence) {
  const std::string target =
      "/v1/fences/" + fence.id + "?holder=" + client::percent_encode(fence.holder);
  const Result<client::Response> response = client.call({"DELETE", target, {}, {}, {}});
  if (response && (response->status == 204 || backup::has_code(response, "no_such_fence"))) {
    return Status::ok();
  }
  return backup::status_of(response);
}

backup::MaybeFailure write_behind_fence(client::Client& client, const Fence& fence,
                                        std::span<const PlannedWrite> writes) {
  json::array items;
  for (const PlannedWrite& write : writes) {
    json::object item{{"key_base64", encode_base64(write.key)}};
    if (write.value) {
      item["value_base64"] = encode_base64(*write.value);
    } else {
      item["delete"] = true;
    }
    if (write.expires_ms != 0) item["expires_at_ms"] = write.expires_ms;
    items.push_back(std::move(item));
  }
  Result<client::Response> response = client.call(fence_request(
      "/" + fence.id + "/writes", {{"token", fence.token}, {"writes", std::move(items)}}));
  if (response && response->status == 204) return std::nullopt;
  if (!response || response->status != 413 || writes.size() == 1) return response;
  if (auto failure = write_behind_fence(client, fence, writes.first(writes.size() / 2))) {
    return failure;
  }
  return write_behind_fence(client, fence, writes.subspan(writes.size() / 2));
}

}  // namespace multiraft::agent
