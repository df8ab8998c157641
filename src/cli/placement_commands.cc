// The commands placement and rule.

#include <string>
#include <utility>

#include "base/base64.h"
#include "base/typed_text.h"
#include "cli/conditions.h"
#include "cli/session.h"
#include "client/api/placement.h"

namespace multiraft::cli {
namespace {

Exit show_status(Session& session, const Answer& answer) {
  if (!answer) return answer.exit;
  const json::value& status = answer.document;
  session.show_card({{"enabled", "enabled"},
                     {"paused", "paused"},
                     {"forced", "forced"},
                     {"waiting", "waiting"},
                     {"moves", "moves"},
                     {"imbalance", "imbalance"},
                     {"unmet ranges", "unmet_ranges"},
                     {"unmet rules", "unmet_rules"}},
                    status);
  if (!session.shows_tables()) return Exit::kOk;
  session.write("\n");
  session.show_rows({{"NODE", "id"},
                     {"LABELS", "labels"},
                     {"REPLICAS", "replicas"},
                     {"LEADERS", "leaders"},
                     {"DATA", "data_bytes"},
                     {"FREE", "free_bytes"},
                     {"LOAD", "load"},
                     {"CPU%", "cpu_percent"},
                     {"IN", "incoming"},
                     {"OUT", "outgoing"},
                     {"REASONS", "reasons"}},
                    status, "nodes");
  return Exit::kOk;
}

Exit run_status(Session& session, const Arguments&) {
  return show_status(session, session.call(client_api::get_placement()));
}
Exit run_force(Session& session, const Arguments&) {
  return show_status(session, session.call(client_api::force_placement()));
}
Exit run_pause(Session& session, const Arguments&) {
  return session.call(client_api::pause_placement(true)).exit;
}
Exit run_resume(Session& session, const Arguments&) {
  return session.call(client_api::pause_placement(false)).exit;
}

Exit run_rule_list(Session& session, const Arguments&) {
  return session.show_rows({{"RULE", "id"},
                            {"PRIORITY", "priority"},
                            {"START", "start"},
                            {"END", "end"},
                            {"VOTERS", "voters"},
                            {"LEARNERS", "learners"},
                            {"CONSTRAINTS", "constraints"},
                            {"SPREAD", "spread"},
                            {"ISOLATION", "isolation"},
                            {"LEADERS", "leaders"},
                            {"ETAG", "etag"}},
                           session.call(client_api::list_rules()), "rules");
}

json::array split_at_commas(const std::string& text) {
  json::array list;
  for (const std::string_view item : typed_list(text)) {
    if (!item.empty()) list.emplace_back(std::string(item));
  }
  return list;
}

Exit run_rule_set(Session& session, const Arguments& arguments) {
  json::object rule;
  for (const std::string name : {"priority", "voters", "learners", "depth"}) {
    if (!arguments.has(name)) continue;
    const auto number = parse_number(arguments.text(name));
    if (!number) return session.refuse_usage("--" + name + " must be a whole number, 0 or more");
    rule[name] = *number;
  }
  for (const std::string name : {"start", "end"}) {
    if (arguments.has(name)) rule[name + "_base64"] = encode_base64(arguments.text(name));
  }
  for (const std::string name : {"constraints", "spread", "leaders"}) {
    if (arguments.has(name)) rule[name] = split_at_commas(arguments.text(name));
  }
  for (const std::string name : {"isolation", "delimiter"}) {
    if (arguments.has(name)) rule[name] = arguments.text(name);
  }
  return session.call(with_conditions(client_api::put_rule(arguments.text("ID"), rule), arguments))
      .exit;
}

Exit run_rule_remove(Session& session, const Arguments& arguments) {
  return session.call(with_conditions(client_api::delete_rule(arguments.text("ID")), arguments))
      .exit;
}

}  // namespace

std::vector<Command> placement_commands() {
  const ArgumentSpec id = {"ID", "the name of the rule"};
  const OptionSpec if_match = {"if-match", "ETAG", "only if `rule list` still prints this ETag"};
  return {
      {"placement status",
       "Shows how ranges are distributed, and why.",
       {},
       {},
       run_status,
       kShowsCluster},
      {"placement pause",
       "Stops all automatic moves, including repairs.",
       {},
       {},
       run_pause,
       kChangesCluster},
      {"placement resume", "Resumes automatic moves.", {}, {}, run_resume, kChangesCluster},
      {"placement force",
       "Forces repairs even if more than a third of the nodes are unreachable.",
       {},
       {},
       run_force,
       kShowsCluster | kChanges},
      {"rule list",
       "Lists the placement rules in order of precedence.",
       {},
       {},
       run_rule_list,
       kShowsCluster},
      {"rule set",
       "Adds a placement rule, or replaces it completely.",
       {id},
       {{"start", "KEY", "the start key of the rule (inclusive)"},
        {"end", "KEY", "the end key of the rule (exclusive)"},
        {"priority", "N", "where rules overlap, the one with the highest priority applies"},
        {"voters", "N", "replicas that vote; 3 by default"},
        {"learners", "N", "replicas that do not vote"},
        {"constraints", "LIST", "labels that nodes must have, such as disk=ssd"},
        {"spread", "LIST", "labels that keep replicas apart; zone,rack,host by default"},
        {"isolation", "LABEL", "two replicas never have the same value of this label"},
        {"leaders", "LIST", "labels of the nodes that should lead"},
        {"delimiter", "TEXT", "the delimiter between the parts of a key"},
        {"depth", "N", "keys that share this many parts stay in one range"},
        if_match,
        {"if-none-match", "", "only if the rule does not exist"}},
       run_rule_set,
       kChangesCluster},
      {"rule remove",
       "Removes a placement rule.",
       {id},
       {if_match},
       run_rule_remove,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
