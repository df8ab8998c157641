#pragma once
// Rules: how many replicas the ranges between two keys have, and on which nodes they may be.

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "multiraft/status.h"
#include "placement/labels.h"

namespace multiraft::placement {

/// For functions that read or write all fields of a record.
template <class T, class Record>
concept Fields = std::same_as<std::remove_const_t<T>, Record>;

/// A required label: "disk=ssd", or "disk!=hdd", which also accepts nodes without the label.
struct Constraint {
  std::string label;
  std::string value;
  bool excludes = false;  ///< The label must not have this value.

  static Result<Constraint> parse(std::string_view text);
  std::string to_string() const;
  bool admits(const Labels& labels) const;

  static constexpr size_t kEncodedBytesMin = 9;
  friend bool operator==(const Constraint&, const Constraint&) = default;
};

template <class Io, Fields<Constraint> T>
void fields(Io& io, T& constraint) {
  io(constraint.label, constraint.value, constraint.excludes);
}

struct Rule {
  static constexpr size_t kIdBytesMax = 64;
  static constexpr size_t kConstraintsMax = 16;
  static constexpr size_t kSpreadMax = 4;
  static constexpr size_t kDelimiterBytesMax = 16;

  std::string id;
  uint32_t priority = 0;  ///< If two rules cover the same keys, the higher one governs.
  std::string start;      ///< First key of the interval [start, end).
  std::string end;        ///< Empty: the end of the keyspace.
  uint32_t voters = 3;
  uint32_t learners = 0;
  std::vector<Constraint> constraints;  ///< Every replica must meet all of them.
  /// Labels that describe where a node is, from the widest to the narrowest place: "zone", "rack".
  /// Two replicas share a rack only if they also share the zone. Replicas are kept apart as far as
  /// the nodes allow.
  std::vector<std::string> spread;
  /// One of `spread`. Two replicas never share such a place, even if one is then missing.
  std::string isolation;
  std::vector<Constraint> leaders;  ///< Where leaders should be, if a live voter is there.
  /// Keys that are equal up to the `depth`-th delimiter always stay in one range. Empty: a range
  /// may be split at any key.
  std::string delimiter;
  uint32_t depth = 0;

  uint32_t members() const { return voters + learners; }
  /// True if the rule applies to all keys in [start, end).
  bool covers(std::string_view start, std::string_view end) const;

  static constexpr size_t kEncodedBytesMin = 48;
  friend bool operator==(const Rule&, const Rule&) = default;
};

template <class Io, Fields<Rule> T>
void fields(Io& io, T& rule) {
  io(rule.id, rule.priority, rule.start, rule.end, rule.voters, rule.learners, rule.constraints,
     rule.spread, rule.isolation, rule.leaders, rule.delimiter, rule.depth);
}

/// Returns kInvalidArgument with an explanation for the user. Does not check whether nodes can meet
/// the rule (see fit.h), because a rule may be created before its nodes.
Status validate(const Rule& rule);

/// Id of the rule for all keys without another rule.
inline constexpr std::string_view kDefaultRule = "default";
/// Three voters, kept apart by zone, rack and host if the nodes have such labels.
Rule default_rule();

/// The rules of a cluster. There is always a default rule: either a given one or default_rule().
class RuleSet {
 public:
  static constexpr size_t kRulesMax = 256;

  RuleSet() : RuleSet(std::vector<Rule>{}) {}
  /// All rules must be accepted by validate(), and each id may appear only once.
  explicit RuleSet(std::vector<Rule> rules);

  /// The rule for a range with these keys. Of the rules that cover all of them, the one with the
  /// highest priority applies, then the one that begins last, then the one that ends first.
  const Rule& governing(std::string_view start, std::string_view end) const {
    return rules_[governing_index(start, end)];
  }
  size_t governing_index(std::string_view start, std::string_view end) const;
  /// A key within [start, end) where another rule begins to apply or stops applying, so that a
  /// range with these keys must be split there. Empty: one rule applies to all of them.
  std::string_view border_within(std::string_view start, std::string_view end) const;

  const std::vector<Rule>& all() const { return rules_; }  ///< In order of precedence.

 private:
  std::vector<Rule> rules_;
};

}  // namespace multiraft::placement
