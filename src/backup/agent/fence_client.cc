#include "backup/agent/fence_client.h"

#include <utility>

#include "base/base64.h"
#include "client/api/backups.h"
#include "client/api/history.h"
#include "registry/fence.h"

namespace multiraft::agent {
namespace {

namespace json = boost::json;

client_api::MaybeFailure read_fence(const responses::Fence& shown, Fence& fence) {
  if (shown.id == 0 || shown.phase.empty()) {
    return Status(StatusCode::kInternal,
                  "the response has no valid write fence; check the endpoint and any proxy");
  }
  fence = {.id = std::to_string(shown.id),
           .token = std::to_string(shown.token),
           .span = {shown.span.start.value_or(""), shown.span.end.value_or("")},
           .holder = shown.holder,
           // An unknown phase must not pass for one in which no key has changed.
           .phase = shown.phase == "writes"    ? Fence::Phase::kWrites
                    : shown.phase == "lifting" ? Fence::Phase::kLifting
                                               : Fence::Phase::kAll,
           .note = shown.note};
  return std::nullopt;
}

client_api::MaybeFailure call_for_fence(client::Client& client,
                                        client_api::Call<responses::Fence> call, Fence& fence) {
  const auto shown = send(client, std::move(call));
  return shown ? read_fence(*shown, fence) : shown.failure();
}

Status change_fence(client::Client& client, const json::object& body, Fence& fence) {
  const auto failure = call_for_fence(client, client_api::change_fence(fence.id, body), fence);
  return failure ? client_api::status_of(*failure) : Status::ok();
}

}  // namespace

bool Fence::is_loss() const { return holder == registry::kLossHolder; }

client_api::MaybeFailure list_fences(client::Client& client, FenceList& list, bool retries) {
  list = {};
  const auto listed =
      send(client, retries ? client_api::list_fences() : client_api::list_fences().once());
  if (!listed) return listed.failure();
  list.epoch = listed->epoch;
  for (const responses::Fence& item : listed->fences) {
    if (auto failure = read_fence(item, list.fences.emplace_back())) return failure;
  }
  return std::nullopt;
}

client_api::MaybeFailure create_fence(client::Client& client, const KeySpan& span,
                                      const std::string& holder, const std::string& note,
                                      Fence& fence) {
  json::object body{{"holder", holder}, {"note", note}};
  if (!span.start.empty()) body["start_base64"] = encode_base64(span.start);
  if (!span.end.empty()) body["end_base64"] = encode_base64(span.end);
  return call_for_fence(client, client_api::create_fence(body).once(), fence);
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
  const Result<client::Response> response =
      client.call(client_api::lift_fence(fence.id, fence.holder).request);
  if (response && (response->status == 204 || client_api::has_code(response, "no_such_fence"))) {
    return Status::ok();
  }
  return client_api::status_of(response);
}

client_api::MaybeFailure write_behind_fence(client::Client& client, const Fence& fence,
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
  const json::object body{{"token", fence.token}, {"writes", std::move(items)}};
  Result<client::Response> response =
      client.call(client_api::write_behind_fence(fence.id, body).request);
  if (response && response->status == 204) return std::nullopt;
  if (!response || response->status != 413 || writes.size() == 1) return response;
  if (auto failure = write_behind_fence(client, fence, writes.first(writes.size() / 2))) {
    return failure;
  }
  return write_behind_fence(client, fence, writes.subspan(writes.size() / 2));
}

}  // namespace multiraft::agent
