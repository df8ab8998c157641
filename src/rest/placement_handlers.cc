// The part of AdminHandler about placement: its status, its rules, and moves by request.

#include <utility>

#include "api/placement_json.h"
#include "rest/admin_handler.h"
#include "rest/listing.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

void answer_json(http::Exchange& exchange, const std::string& text) {
  fill_text(exchange, kJsonType, text + "\n");
  exchange.finish();
}

}  // namespace

void AdminHandler::placement_status(Call& call) {
  api::PlacementChange wanted;
  if (call.exchange->method == http::Method::kPut) {
    if (std::string wrong = api::parse_placement_body(call.body, wanted); !wrong.empty()) {
      return refuse(*call.exchange, std::move(wrong));
    }
  }
  if (wanted.paused.has_value()) {
    const service::PausePlacement pause{*wanted.paused};
    return change(std::move(call.exchange), call.query, pause,
                  [pause](http::ExchangePtr changed, const service::ChangeAnswer&) {
                    answer_json(*changed,
                                pause.paused ? "{\"paused\":true}" : "{\"paused\":false}");
                  });
  }
  auto answer = [this, exchange = std::move(call.exchange)](
                    const service::Reply<service::PlacementStatus>& reply) {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return fail(*exchange, reply.error());
    answer_json(*exchange, api::placement_text(reply.value()));
  };
  if (wanted.force.has_value()) return admin_.force_placement(call.caller, std::move(answer));
  admin_.explain_placement({}, std::move(answer));
}

void AdminHandler::list_rules(Call& call) {
  admin_.list_rules(
      [exchange = std::move(call.exchange)](const std::vector<placement::Rule>& rules) {
        if (exchange->is_abandoned()) return;
        std::string list;
        for (const placement::Rule& each : rules) {
          if (!list.empty()) list += ',';
          list += api::rule_text(each);
        }
        answer_json(*exchange, "{\"rules\":[" + list + "]}");
      });
}

void AdminHandler::show_rule(Call& call) {
  admin_.list_rules([this, id = std::string(call.path.name), exchange = std::move(call.exchange)](
                        const std::vector<placement::Rule>& rules) {
    if (exchange->is_abandoned()) return;
    for (const placement::Rule& each : rules) {
      if (each.id == id) return answer_json(*exchange, api::rule_text(each));
    }
    fail(*exchange, {StatusCode::kNotFound, "there is no rule with this id", {}, "no_such_rule"});
  });
}

void AdminHandler::delete_rule(Call& call) {
  change(std::move(call.exchange), call.query, service::DeleteRule{std::string(call.path.name)},
         [](http::ExchangePtr deleted, const service::ChangeAnswer&) {
           deleted->response.status = 204;
           deleted->finish();
         });
}

void AdminHandler::put_rule(Call& call) {
  const std::string id(call.path.name);
  service::PutRule put;
  if (std::string wrong = api::parse_rule_body(id, call.body, put.rule); !wrong.empty()) {
    return refuse(*call.exchange, std::move(wrong));
  }
  change(
      std::move(call.exchange), call.query, put,
      [text = api::rule_text(put.rule)](http::ExchangePtr changed, const service::ChangeAnswer&) {
        answer_json(*changed, text);
      });
}

void AdminHandler::move_replica(Call& call) {
  service::MoveReplica move{call.path.group, {}, {}};
  if (std::string wrong = api::parse_move_body(call.body, move); !wrong.empty()) {
    return refuse(*call.exchange, std::move(wrong));
  }
  change(std::move(call.exchange), call.query, move,
         [this, range = call.path.group](http::ExchangePtr moved, const service::ChangeAnswer&) {
           answer_members(std::move(moved), range);
         });
}

void AdminHandler::merge_ranges(Call& call) {
  change(std::move(call.exchange), call.query, service::MergeRanges{call.path.group},
         [this, id = call.path.group](http::ExchangePtr merged, const service::ChangeAnswer&) {
           service_.group_info(id, [this, id, merged = std::move(merged)](
                                       const service::Reply<service::GroupInfo>& reply) {
             if (merged->is_abandoned()) return;
             // It may be a part of its left neighbour already.
             const std::optional<service::KeyRange> range = service_.ranges().get(id);
             if (!range) return answer_json(*merged, "{}");
             answer_json(
                 *merged,
                 range_text(*range, reply.is_ok() ? reply.value() : service::GroupInfo(), nullptr));
           });
         });
}

void AdminHandler::explain_range(http::ExchangePtr exchange, GroupId range, std::string object) {
  admin_.explain_placement(
      range, [exchange = std::move(exchange), text = std::move(object)](
                 const service::Reply<service::PlacementStatus>& reply) mutable {
        if (exchange->is_abandoned()) return;
        // The range can be shown even if group 0 has no leader.
        if (!reply.is_ok() || reply.value().rule.empty()) return answer_json(*exchange, text);
        text.back() = ',';
        if (const uint64_t id = reply.value().operation) {
          text += "\"operation\":\"" + std::to_string(id) + "\",";
        }
        answer_json(*exchange,
                    text + "\"placement\":" + api::range_placement_text(reply.value()) + "}");
      });
}

}  // namespace multiraft::rest
