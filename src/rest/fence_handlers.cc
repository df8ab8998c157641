// The requests below /v1/fences.

#include <string>
#include <utility>

#include "api/json_body.h"
#include "api/text.h"
#include "api/transaction_body.h"
#include "keyspace/fences.h"
#include "responses/fences.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"

namespace multiraft::rest {
namespace {

responses::Fence fence_response(const registry::FenceRecord& fence, uint64_t now_ms) {
  constexpr const char* kPhases[] = {"writes", "all", "lifting"};
  return {.id = fence.id,
          .token = fence.token,
          .span = span_response(fence.start, fence.end),
          .holder = fence.holder,
          .phase = kPhases[static_cast<size_t>(fence.phase)],
          .note = fence.note,
          .created_at = api::time_text(fence.created_ms),
          .now = api::time_text(now_ms)};
}

responses::Fences fences_response(const service::FenceList& list, uint64_t now_ms) {
  responses::Fences out{.epoch = list.epoch};
  for (const auto& fence : list.table.fences) out.fences.push_back(fence_response(fence, now_ms));
  return out;
}

template <class ResponseOf>
auto fence_json_if_ok(http::ExchangePtr exchange, ResponseOf response_of) {
  return [exchange = std::move(exchange), response_of](const auto& reply) -> void {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) {
      add_range(*exchange, reply.range);
      return send_history_error(*exchange, reply.error());
    }
    const uint64_t now_ms = context_of(*exchange).admin.unix_ms();
    // The response differs by user, so caches must not keep it.
    exchange->response.add_header("Cache-Control", "no-store");
    send_json(*exchange, responses::body_text(response_of(reply.value(), now_ms)));
  };
}

/// If the path has no number that a fence could have, answers and returns false.
bool take_fence_id(Call& call, uint64_t& id) {
  if (api::parse_number(call.path.name, id) && id != 0) return true;
  send_error(*call.exchange, {StatusCode::kNotFound,
                              "the id of a fence is a number; multiraftctl fence list shows them",
                              {},
                              keyspace::kNoSuchFence});
  return false;
}

}  // namespace

void list_fences(Call& call) {
  call.context.router.fences().list(call.caller,
                                    fence_json_if_ok(std::move(call.exchange), fences_response));
}

void show_fence(Call& call) {
  uint64_t id = 0;
  if (!take_fence_id(call, id)) return;
  call.context.router.fences().find(call.caller, id,
                                    fence_json_if_ok(std::move(call.exchange), fence_response));
}

void create_fence(Call& call) {
  api::FenceBody body;
  KeyBounds span;
  std::string wrong = api::parse_new_fence_body(call.body, body);
  if (wrong.empty()) wrong = take_bounds(std::move(body.span), span);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.router.fences().update(call.caller,
                                      {.start = std::move(span.start),
                                       .end = std::move(span.end),
                                       .holder = std::move(body.holder),
                                       .note = std::move(body.note)},
                                      fence_json_if_ok(std::move(call.exchange), fence_response));
}

void change_fence(Call& call) {
  uint64_t id = 0;
  if (!take_fence_id(call, id)) return;
  api::FenceBody body;
  if (std::string wrong = api::parse_fence_change_body(call.body, body); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  using registry::FencePhase;
  call.context.router.fences().update(
      call.caller,
      {.action = registry::UpdateFence::Action::kChange,
       .id = id,
       .holder = std::move(body.holder),
       .replaces = std::move(body.replaces),
       .phase = body.refuses_reads ? FencePhase::kAll : FencePhase::kWrites,
       .note = std::move(body.note)},
      fence_json_if_ok(std::move(call.exchange), fence_response));
}

void lift_fence(Call& call) {
  uint64_t id = 0;
  if (!take_fence_id(call, id)) return;
  const std::string* const holder = call.query.find("holder");
  if (holder == nullptr) {
    return send_problem(*call.exchange,
                        "the parameter \"holder\" is missing: GET /v1/fences shows the holder");
  }
  call.context.router.fences().lift(call.caller, id, *holder,
                                    no_content_if_ok(std::move(call.exchange)));
}

void write_behind_fence(Call& call) {
  uint64_t id = 0;
  if (!take_fence_id(call, id)) return;
  api::FenceWritesBody body;
  if (const auto problem = api::problem_of(body, api::parse_fence_writes_body(call.body, body))) {
    return send_problem(*call.exchange, *problem);
  }
  // The commands are no longer than their JSON, and each range gets a copy of its own.
  if (!hold_bytes(*call.exchange, 2 * call.body.size())) return;
  call.context.router.fences().write(call.caller, id, body.token, std::move(body.writes),
                                     no_content_if_ok(std::move(call.exchange)));
}

}  // namespace multiraft::rest
