#include "placement/rule.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"
#include "base/limits.h"
#include "base/span.h"

namespace multiraft::placement {
namespace {

/// All labels of a node together are not longer.
constexpr size_t kLabelBytesMax = 256;

Status invalid(const Rule& rule, const std::string& what) {
  return {StatusCode::kInvalidArgument, "rule \"" + rule.id + "\": " + what};
}

bool is_id(std::string_view id) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  return !id.empty() && id.size() <= Rule::kIdBytesMax &&
         std::all_of(id.begin(), id.end(), is_plain);
}

Status validate_constraints(const Rule& rule, const std::vector<Constraint>& constraints,
                            const std::string& name) {
  if (constraints.size() > Rule::kConstraintsMax) {
    return invalid(rule, name + " has more than " + std::to_string(Rule::kConstraintsMax));
  }
  for (const Constraint& constraint : constraints) {
    if (constraint.label.size() + constraint.value.size() > kLabelBytesMax) {
      return invalid(rule, name + " has a label that is too long");
    }
    // A rule that was decoded from bytes may contain text that parse() would not accept.
    const Result<Constraint> again = Constraint::parse(constraint.to_string());
    if (!again || *again != constraint) {
      return invalid(rule, name + ": \"" + constraint.to_string() +
                               "\" is neither LABEL=VALUE nor LABEL!=VALUE");
    }
  }
  return {};
}

/// True if `a` takes precedence where both rules apply to all keys.
bool is_stronger(const Rule& a, const Rule& b) {
  if (a.priority != b.priority) return a.priority > b.priority;
  if (a.start != b.start) return a.start > b.start;
  if (a.end != b.end) return ends_before(a.end, b.end);
  // The default rule only applies where no other rule does.
  return std::tuple(a.id == kDefaultRule, a.id) < std::tuple(b.id == kDefaultRule, b.id);
}

}  // namespace

Result<Constraint> Constraint::parse(std::string_view text) {
  const size_t equals = text.find('=');
  const bool excludes = equals != std::string_view::npos && equals > 0 && text[equals - 1] == '!';
  const size_t name_bytes = excludes ? equals - 1 : equals;
  if (equals == std::string_view::npos || name_bytes == 0 || equals + 1 == text.size() ||
      text[equals + 1] == '=' || text.find(',') != std::string_view::npos) {
    return Status(StatusCode::kInvalidArgument,
                  "\"" + std::string(text) + "\" is neither LABEL=VALUE nor LABEL!=VALUE");
  }
  return Constraint{std::string(text.substr(0, name_bytes)), std::string(text.substr(equals + 1)),
                    excludes};
}

std::string Constraint::to_string() const { return label + (excludes ? "!=" : "=") + value; }

bool Constraint::admits(const Labels& labels) const {
  return (labels.value(label) == value) != excludes;
}

bool Rule::covers(std::string_view from, std::string_view to) const {
  return span_of(*this).covers({from, to});
}

Status validate(const Rule& rule) {
  if (!is_id(rule.id)) {
    return {StatusCode::kInvalidArgument, "the id of a rule must have 1 to " +
                                              std::to_string(Rule::kIdBytesMax) +
                                              " letters, digits, \"-\", \"_\" and \".\""};
  }
  if (rule.start.size() > limits::kKeyBytesMax || rule.end.size() > limits::kKeyBytesMax) {
    return invalid(rule, "start or end is longer than a key may be");
  }
  if (span_of(rule).is_empty()) return invalid(rule, "end must be greater than start");
  if (rule.id == kDefaultRule && !span_of(rule).is_all()) {
    return invalid(rule, "it is for all keys, and has neither start nor end");
  }
  if (rule.voters == 0) return invalid(rule, "at least one voter is needed");
  if (rule.voters > limits::kGroupMembersMax ||
      rule.learners > limits::kGroupMembersMax - rule.voters) {
    return invalid(rule, "more than " + std::to_string(limits::kGroupMembersMax) + " replicas");
  }
  MR_RETURN_IF_ERROR(validate_constraints(rule, rule.constraints, "constraints"));
  MR_RETURN_IF_ERROR(validate_constraints(rule, rule.leaders, "leaders"));
  if (rule.spread.size() > Rule::kSpreadMax) {
    return invalid(rule, "spread has more than " + std::to_string(Rule::kSpreadMax) + " labels");
  }
  for (auto level = rule.spread.begin(); level != rule.spread.end(); ++level) {
    if (level->empty()) return invalid(rule, "spread has an empty label");
    if (level->size() > kLabelBytesMax) return invalid(rule, "spread has a label that is too long");
    if (std::find(rule.spread.begin(), level, *level) != level) {
      return invalid(rule, "spread has \"" + *level + "\" twice");
    }
  }
  if (!rule.isolation.empty() &&
      std::find(rule.spread.begin(), rule.spread.end(), rule.isolation) == rule.spread.end()) {
    return invalid(rule, "isolation \"" + rule.isolation + "\" is not one of the labels in spread");
  }
  if (rule.delimiter.size() > Rule::kDelimiterBytesMax) {
    return invalid(
        rule, "delimiter is longer than " + std::to_string(Rule::kDelimiterBytesMax) + " bytes");
  }
  if (rule.delimiter.empty() != (rule.depth == 0)) {
    return invalid(rule, "delimiter and depth must be given together");
  }
  return {};
}

Rule default_rule() {
  Rule rule;
  rule.id = kDefaultRule;
  rule.spread = {"zone", "rack", "host"};
  return rule;
}

RuleSet::RuleSet(std::vector<Rule> rules) : rules_(std::move(rules)) {
  const auto is_default = [](const Rule& rule) { return rule.id == kDefaultRule; };
  if (std::none_of(rules_.begin(), rules_.end(), is_default)) rules_.push_back(default_rule());
  std::sort(rules_.begin(), rules_.end(), is_stronger);
}

size_t RuleSet::governing_index(std::string_view start, std::string_view end) const {
  for (size_t i = 0; i < rules_.size(); ++i) {
    if (rules_[i].covers(start, end)) return i;
  }
  MR_UNREACHABLE("the default rule is for all keys");
}

std::string_view RuleSet::border_within(std::string_view start, std::string_view end) const {
  const size_t governing = governing_index(start, end);
  std::string_view first;
  // A stronger rule for some of the keys would apply to them if they were a separate range.
  for (size_t i = 0; i < governing; ++i) {
    const Rule& rule = rules_[i];
    const bool begins_within = rule.start > start && Span(start, end).ends_after(rule.start);
    const bool ends_within = rule.end > start && ends_before(rule.end, end);
    if (!begins_within && !ends_within) continue;
    const std::string_view border = begins_within ? rule.start : rule.end;
    if (first.empty() || border < first) first = border;
  }
  return first;
}

}  // namespace multiraft::placement
