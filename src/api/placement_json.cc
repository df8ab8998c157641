#include "api/placement_json.h"

#include <boost/json/value.hpp>
#include <utility>
#include <vector>

#include "api/json_document.h"
#include "api/text.h"
#include "base/base64.h"
#include "base/typed_text.h"
#include "responses/placement.h"
#include "responses/writer.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;
using placement::Constraint;

// The next functions return what is wrong, as the end of a sentence that begins with the field.

constexpr const char* kUnknownField = "is not a known field";

std::string take(const json::value& value, uint32_t& number) {
  const uint64_t given = whole_number(value).value_or(UINT64_MAX);
  if (given > UINT32_MAX) return "must be a number from 0 to " + std::to_string(UINT32_MAX);
  number = static_cast<uint32_t>(given);
  return {};
}

std::string take(const json::value& value, NodeId& node) {
  uint32_t number = 0;
  if (!take(value, number).empty() || number == 0) return "must be the number of a node";
  node = NodeId(number);
  return {};
}

std::string take(const json::value& value, std::string& text) {
  if (!value.is_string()) return "must be a string";
  text.assign(value.get_string().data(), value.get_string().size());
  return {};
}

/// No node can have a label with other characters, so a rule with one would not do what it says.
std::string trim_label(std::string& word) {
  word = std::string(trim_blanks(word));
  return is_label_word(word) ? "" : "must have labels of letters, digits and . _ - /";
}

std::string take(const json::value& value, Constraint& constraint) {
  std::string text;
  if (std::string wrong = take(value, text); !wrong.empty()) return wrong;
  const Result<Constraint> parsed = Constraint::parse(text);
  if (!parsed) return "must be LABEL=VALUE or LABEL!=VALUE";
  constraint = *parsed;
  const std::string wrong = trim_label(constraint.label);
  return wrong.empty() ? trim_label(constraint.value) : wrong;
}

template <class T>
std::string take(const json::value& value, std::vector<T>& list) {
  if (!value.is_array()) return "must be a list";
  list.clear();
  for (const json::value& element : value.get_array()) {
    const std::string wrong = take(element, list.emplace_back());
    if (!wrong.empty()) return "is a list whose elements " + wrong;
  }
  return {};
}

std::string take_bytes(std::string_view name, const json::value& value, std::string& bytes) {
  if (!bytes.empty()) return "is given both as text and as base64";
  if (std::string wrong = take(value, bytes); !wrong.empty()) return wrong;
  if (!name.ends_with("_base64")) return {};
  std::optional<std::string> decoded = decode_base64(bytes);
  if (!decoded) return "is not valid base64";
  bytes = std::move(*decoded);
  return {};
}

struct RuleBody {
  placement::Rule& rule;
  std::string etag = {};
};

std::string take_field(std::string_view name, const json::value& value, RuleBody& body) {
  placement::Rule& rule = body.rule;
  if (name == "etag") return take(value, body.etag);
  if (name == "id") return take(value, rule.id);
  if (name == "priority") return take(value, rule.priority);
  if (name == "start" || name == "start_base64") return take_bytes(name, value, rule.start);
  if (name == "end" || name == "end_base64") return take_bytes(name, value, rule.end);
  if (name == "voters") return take(value, rule.voters);
  if (name == "learners") return take(value, rule.learners);
  if (name == "constraints") return take(value, rule.constraints);
  if (name == "spread") return take(value, rule.spread);
  if (name == "isolation") return take(value, rule.isolation);
  if (name == "leaders") return take(value, rule.leaders);
  if (name == "delimiter") return take(value, rule.delimiter);
  if (name == "depth") return take(value, rule.depth);
  return kUnknownField;
}

std::string take_field(std::string_view name, const json::value& value,
                       service::MoveReplica& move) {
  if (name == "from") return take(value, move.from);
  if (name == "to") return take(value, move.to);
  return kUnknownField;
}

std::string take_field(std::string_view name, const json::value& value, PlacementChange& change) {
  if (name != "paused" && name != "force") return kUnknownField;
  if (!value.is_bool()) return "must be true or false";
  (name == "paused" ? change.paused : change.force) = value.get_bool();
  return {};
}

template <class T>
std::string parse_placement_object(std::string_view text, T& out) {
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    const std::string wrong = take_field(field.key(), field.value(), out);
    if (!wrong.empty()) return quoted_name(field.key()) + " " + wrong;
  }
  return {};
}

std::vector<std::string> texts_of(const std::vector<Constraint>& constraints) {
  std::vector<std::string> list;
  for (const Constraint& constraint : constraints) list.push_back(constraint.to_string());
  return list;
}

}  // namespace

std::string parse_rule_body(std::string_view id, std::string_view text, placement::Rule& rule,
                            std::string* etag) {
  rule = placement::default_rule();
  rule.id = id;
  RuleBody body{rule};
  if (std::string wrong = parse_placement_object(text, body); !wrong.empty()) return wrong;
  if (etag != nullptr) *etag = std::move(body.etag);
  if (rule.id != id) return "\"id\" differs from the id in the path";
  for (std::string& label : rule.spread) {
    if (std::string wrong = trim_label(label); !wrong.empty()) return "\"spread\" " + wrong;
  }
  rule.isolation = std::string(trim_blanks(rule.isolation));
  const Status valid = placement::validate(rule);
  return valid ? std::string() : valid.message();
}

std::string parse_placement_body(std::string_view text, PlacementChange& change) {
  change = {};
  if (std::string wrong = parse_placement_object(text, change); !wrong.empty()) return wrong;
  if (change.paused.has_value() == change.force.has_value()) {
    return "the body needs either the field \"paused\" or the field \"force\"";
  }
  return change.force.value_or(true) ? "" : "\"force\" can only be true; a pause stops repairs";
}

std::string parse_move_body(std::string_view text, service::MoveReplica& move) {
  if (std::string wrong = parse_placement_object(text, move); !wrong.empty()) return wrong;
  if (!move.from || !move.to) return "a move needs the nodes \"from\" and \"to\"";
  return move.from == move.to ? "\"from\" and \"to\" are the same node" : "";
}

std::string rule_text(const placement::Rule& rule) {
  return responses::json_text(
      responses::Rule{.id = rule.id,
                      .priority = rule.priority,
                      .start = responses::unless_empty(rule.start),
                      .end = responses::unless_empty(rule.end),
                      .voters = rule.voters,
                      .learners = rule.learners,
                      .constraints = texts_of(rule.constraints),
                      .spread = rule.spread,
                      .isolation = rule.isolation,
                      .leaders = texts_of(rule.leaders),
                      .delimiter = rule.depth > 0 ? std::optional(rule.delimiter) : std::nullopt,
                      .depth = responses::unless_zero(rule.depth),
                      .etag = auth::id_text(service::etag_of(rule))});
}

std::string placement_text(const service::PlacementStatus& status) {
  const placement::Summary& summary = status.summary;
  responses::Placement out{.enabled = status.enabled,
                           .paused = status.paused,
                           .forced = summary.forced,
                           .waiting = summary.waiting,
                           .moves = summary.moves,
                           .imbalance = summary.imbalance,
                           .leader_imbalance = summary.leader_imbalance,
                           .unmet_ranges = summary.unmet_ranges,
                           .unmet_rules = summary.unmet};
  for (const auto& placed : status.nodes) {
    const placement::NodeReport& node = placed.report;
    out.nodes.push_back({.id = node.id.value,
                         .labels = placed.labels,
                         .score = node.score,
                         .replicas = node.replicas,
                         .leaders = node.leaders,
                         .data_bytes = node.data_bytes,
                         .free_bytes = node.free_bytes,
                         .load = node.load,
                         .cpu_percent = node.cpu_percent,
                         .incoming = node.incoming,
                         .outgoing = node.outgoing,
                         .reasons = node.reasons});
  }
  return responses::json_text(out);
}

}  // namespace multiraft::api
