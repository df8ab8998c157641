// Requests about placement: its status, its rules, and moves by request.

#include <utility>

#include "api/placement_json.h"
#include "api/transaction_body.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/listing.h"
#include "rest/preconditions.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

AfterChange then_line(std::string json) {
  return [json = std::move(json)](http::ExchangePtr changed, const service::ChangeAnswer&) {
    send_json(*changed, json + "\n");
  };
}

void send_rule(http::Exchange& exchange, const placement::Rule& rule) {
  add_record_etag(exchange, service::etag_of(rule));
  send_json(exchange, api::rule_text(rule) + "\n");
}

}  // namespace

void placement_status(Call& call) {
  api::PlacementChange wanted;
  if (call.exchange->method == http::Method::kPut) {
    if (std::string wrong = api::parse_placement_body(call.body, wanted); !wrong.empty()) {
      return send_problem(*call.exchange, std::move(wrong));
    }
  }
  if (wanted.paused.has_value()) {
    return start_change(call, service::PausePlacement{*wanted.paused},
                        then_line(*wanted.paused ? "{\"paused\":true}" : "{\"paused\":false}"));
  }
  auto answer = json_if_ok(std::move(call.exchange), [](const service::PlacementStatus& status) {
    return api::placement_text(status) + "\n";
  });
  if (wanted.force.has_value())
    return call.context.admin.force_placement(call.caller, std::move(answer));
  call.context.admin.explain_placement({}, std::move(answer));
}

void list_rules(Call& call) {
  call.context.admin.list_rules([exchange = std::move(call.exchange)](
                                    std::shared_ptr<const placement::RuleSet> rules) mutable {
    if (exchange->is_abandoned()) return;
    respond_in_turn(std::move(exchange), {},
                    [rules = std::move(rules)](const http::ExchangePtr& waiting) {
                      std::string text = "{\"rules\":[";
                      for (const placement::Rule& each : rules->all())
                        append_to_list(text, api::rule_text(each));
                      send_json(*waiting, end_page(std::move(text)));
                    });
  });
}

void show_rule(Call& call) {
  call.context.admin.list_rules(
      [id = std::string(call.path.name), exchange = std::move(call.exchange)](
          const std::shared_ptr<const placement::RuleSet>& rules) {
        if (exchange->is_abandoned()) return;
        for (const placement::Rule& each : rules->all()) {
          if (each.id == id) return send_rule(*exchange, each);
        }
        send_error(*exchange,
                   {StatusCode::kNotFound, "there is no rule with this id", {}, "no_such_rule"});
      });
}

void delete_rule(Call& call) {
  service::DeleteRule deletion{std::string(call.path.name)};
  if (!take_precondition(call, deletion.precondition)) return;
  start_change(call, std::move(deletion), then_no_content);
}

void put_rule(Call& call) {
  const std::string id(call.path.name);
  service::PutRule put;
  std::string etag;
  if (std::string wrong = api::parse_rule_body(id, call.body, put.rule, &etag); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  // A client that sends back the rule that it has read is protected without knowing of ETags.
  if (!take_precondition(call, put.precondition, etag)) return;
  std::vector<std::string> boundaries{put.rule.start, put.rule.end};
  call.context.router.check_boundaries(
      call.caller, std::move(boundaries),
      [exchange = std::move(call.exchange),
       put = std::move(put)](const service::Refusal& refused) mutable {
        if (exchange->is_abandoned()) return;
        if (refused) return send_error(*exchange, *refused);
        start_change(std::move(exchange), api::Query(), put,
                     [rule = put.rule](http::ExchangePtr changed, const service::ChangeAnswer&) {
                       send_rule(*changed, rule);
                     });
      });
}

void move_replica(Call& call) {
  service::MoveReplica move{call.path.group, {}, {}};
  if (std::string wrong = api::parse_move_body(call.body, move); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  start_change(call, move, then_members_of(call.path.group));
}

void merge_ranges(Call& call) {
  auto merged = [&service = call.context.service, id = call.path.group](
                    http::ExchangePtr exchange, const service::ChangeAnswer&) {
    service.group_info(id, [&service, id, exchange = std::move(exchange)](
                               const service::Reply<service::GroupInfo>& reply) {
      if (exchange->is_abandoned()) return;
      // It may be a part of its left neighbour already.
      const std::optional<service::KeyRange> range = service.ranges().get(id);
      const service::GroupInfo group = reply.is_ok() ? reply.value() : service::GroupInfo();
      send_json(*exchange, range ? responses::body_text(range_response(*range, group)) : "{}\n");
    });
  };
  start_change(call, service::MergeRanges{call.path.group}, std::move(merged));
}

void release_boundaries(Call& call) {
  service::KeepBorders release{{}, 0, 0, service::KeepBorders::Action::kRelease};
  if (std::string wrong = api::parse_keys_body(call.body, release.keys); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  start_change(call, std::move(release), then_no_content);
}

}  // namespace multiraft::rest
