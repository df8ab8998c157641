#include "key_api.h"

#include <algorithm>
#include <string>
#include <utility>

#include "backup/agent/times.h"
#include "kv/stored_value.h"
#include "responses/json_fields.h"

namespace multiraft::backup_sim {
namespace {

namespace json = boost::json;
using client::Response;
using registry::FencePhase;
using registry::FenceRecord;
using responses::bytes_in;
using responses::find_field;
using responses::list_in;
using responses::number_in;
using responses::text_in;

/// A server may end a page early. Small pages let writes fall between them.
constexpr size_t kKeysPerPage = 2;

KeySpan only(const std::string& key) { return {key, key + '\0'}; }

json::object describe_key(const std::string& key, const std::string& row) {
  const kv::StoredValue stored = *kv::decode_stored(row);
  return {{"key", key}, {"value", stored.value}, {"etag", to_string(stored.revision)}};
}

Response scan(const Cluster& cluster, const Route& route) {
  const KeySpan span{std::max(route.key_parameter("start"), route.parameter("page_token")),
                     route.key_parameter("end")};
  if (!cluster.is_available(span)) return problem(503, "unavailable");
  const FenceRecord* const fence = cluster.fence_on(span, FencePhase::kAll);
  if (fence != nullptr && fence->token != leading_number(route.parameter("fence"))) {
    return problem(503, "fenced");
  }
  json::object page{{"count", values_in(cluster.keys().current(), span).size()}};
  json::array items;
  for (const auto& [key, row] : cluster.keys().current()) {
    if (!span.contains(key)) continue;
    if (items.size() == kKeysPerPage) {
      page["next_page_token"] = key;
      break;
    }
    items.push_back(describe_key(key, row));
  }
  page["items"] = std::move(items);
  return respond_with(page);
}

Response run_transaction(Cluster& cluster, const json::value& body) {
  const Rows& rows = cluster.keys().current();
  Writes writes;
  json::array results;
  for (const json::value& operation : list_in(body, "then")) {
    const auto& [verb, item] = *operation.as_object().begin();
    const std::string key = bytes_in(item, "key");
    if (!cluster.is_available(only(key))) return problem(503, "unavailable");
    if (cluster.fence_on(only(key), verb == "get" ? FencePhase::kAll : FencePhase::kWrites)) {
      return problem(503, "fenced");
    }
    if (verb == "put") writes[key] = bytes_in(item, "value");
    if (verb == "delete") writes[key] = std::nullopt;
    results.push_back(json::object{
        {verb, rows.contains(key) ? describe_key(key, rows.at(key)) : json::object()}});
  }
  for (const json::value& comparison : list_in(body, "compare")) {
    const auto row = rows.find(bytes_in(comparison, "key"));
    const uint64_t etag = row == rows.end() ? 0 : kv::decode_stored(row->second)->revision.value;
    if (etag != number_in(comparison, "etag").value_or(0)) {
      return respond(200, R"({"succeeded":false,"results":[]})");
    }
  }
  if (!writes.empty()) cluster.write_for_command(writes);
  return respond_with({{"succeeded", true}, {"results", std::move(results)}});
}

json::object describe_fence(const Cluster& cluster, const FenceRecord& fence) {
  return {{"id", std::to_string(fence.id)},
          {"token", std::to_string(fence.token)},
          {"start", fence.start},
          {"end", fence.end},
          {"holder", fence.holder},
          {"phase", fence.phase == FencePhase::kWrites ? "writes"
                    : fence.phase == FencePhase::kAll  ? "all"
                                                       : "lifting"},
          {"note", fence.note},
          {"created_at", agent::time_text(fence.created_ms)},
          {"now", agent::time_text(cluster.clock.now_ms())}};
}

/// Each write is applied separately, so an unavailable range leaves the request half done.
Response write_through_fence(Cluster& cluster, const json::value& body) {
  for (const json::value& write : list_in(body, "writes")) {
    const std::string key = bytes_in(write, "key");
    if (!cluster.is_available(only(key))) return problem(503, "unavailable");
    const FenceRecord* const fence = cluster.fence_on(only(key), FencePhase::kAll);
    if (fence == nullptr || fence->token != number_in(body, "token")) {
      return problem(409, "fence_taken_over");
    }
    if (cluster.writes_until_failure && (*cluster.writes_until_failure)-- == 0) {
      cluster.writes_until_failure.reset();
      return problem(503, "unavailable");
    }
    const bool deletes = find_field(write, "delete") != nullptr;
    cluster.write_for_command(
        {{key, deletes ? std::nullopt : std::optional(bytes_in(write, "value"))}});
  }
  return respond(204);
}

Response update_fence(Cluster& cluster, const Route& route) {
  using Action = registry::UpdateFence::Action;
  const bool lifts = route.is("DELETE");
  const json::value& body = route.body;
  registry::UpdateFence update{
      .action = route.name().empty() ? Action::kCreate : Action::kChange,
      .id = leading_number(route.name()),
      .start = bytes_in(body, "start"),
      .end = bytes_in(body, "end"),
      .holder = lifts ? route.parameter("holder") : text_in(body, "holder"),
      .replaces = text_in(body, "replaces"),
      .phase = lifts                             ? FencePhase::kLifting
               : text_in(body, "phase") == "all" ? FencePhase::kAll
                                                 : FencePhase::kWrites,
      .now_ms = cluster.clock.now_ms()};
  if (find_field(body, "note") != nullptr) update.note = text_in(body, "note");
  const registry::RegistryOutcome outcome = cluster.apply(update);
  if (outcome.code == registry::RegistryCode::kNotFound) {
    return lifts ? respond(204) : problem(404, "no_such_fence");
  }
  if (!outcome.is_ok()) return respond_to(outcome, 200);
  cluster.settle_fences();
  const FenceRecord* const fence = cluster.view().fences().held_by(update.holder);
  if (fence == nullptr) return respond(204);
  if (lifts || !fence->is_enforced) return problem(503, "unavailable");
  return respond_with(describe_fence(cluster, *fence));
}

}  // namespace

std::optional<Response> serve_keys(Cluster& cluster, const Route& route) {
  if (route.collection() == "txn") return run_transaction(cluster, route.body);
  if (route.is("GET") && route.name().empty()) return scan(cluster, route);
  return std::nullopt;
}

std::optional<Response> serve_fences(Cluster& cluster, const Route& route) {
  if (route.is("POST", "writes")) return write_through_fence(cluster, route.body);
  if (route.is("POST") || route.is("DELETE")) return update_fence(cluster, route);
  if (!route.is("GET")) return std::nullopt;
  json::array fences;
  for (const FenceRecord& fence : cluster.view().fences().fences) {
    fences.push_back(describe_fence(cluster, fence));
    if (fence.id == leading_number(route.name())) return respond_with(fences.back());
  }
  if (!route.name().empty()) return problem(404, "no_such_fence");
  return respond_with(json::object{{"fences", std::move(fences)}});
}

}  // namespace multiraft::backup_sim
