#include "registry/precondition.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/field_codec.h"
#include "base/range_groups.h"
#include "registry/command.h"
#include "registry/rules.h"
#include "registry/view.h"

namespace multiraft::registry {
namespace {

template <class... T>
uint64_t etag_of_fields(const T&... values) {
  return auth::id_of(auth::hash_of(encode_fields(values...)));
}

/// The record that a command changes.
struct ConditionSubject {
  std::string name;
  std::optional<uint64_t> etag;  ///< Absent if there is no such record.
  bool stays_the_same = false;   ///< The command would not change it, or would be refused.
};

ConditionSubject subject_of(const RegistryView& view, const PutUser& c) {
  const auto user = view.users()->find(c.name);
  if (!user) return {"user " + c.name, {}};
  // Whoever adds a user must learn that others already have tokens for that name.
  const bool is_taken = c.precondition.kind == Precondition::Kind::kAbsent && !user->tokens.empty();
  return {"user " + c.name, etag_of(*user), user->grants == c.grants && !is_taken};
}

ConditionSubject subject_of(const RegistryView& view, const DeleteUser& c) {
  const auto user = view.users()->find(c.name);
  return {"user " + c.name, user ? std::optional(etag_of(*user)) : std::nullopt, !user};
}

/// Also finds the built-in default rule.
const placement::Rule* visible_rule(const RegistryView& view, const std::string& id) {
  const std::vector<placement::Rule>& rules = view.rule_set().all();
  const auto found = std::ranges::find(rules, id, &placement::Rule::id);
  return found == rules.end() ? nullptr : &*found;
}

ConditionSubject subject_of(const RegistryView& view, const PutRule& c) {
  const placement::Rule* rule = visible_rule(view, c.rule.id);
  if (!rule) return {"rule " + c.rule.id, {}};
  return {"rule " + c.rule.id, etag_of(*rule), *rule == c.rule};
}

ConditionSubject subject_of(const RegistryView& view, const DeleteRule& c) {
  const placement::Rule* rule = visible_rule(view, c.id);
  if (!rule) return {"rule " + c.id, {}, true};
  return {"rule " + c.id, etag_of(*rule), *rule == placement::default_rule()};
}

ConditionSubject subject_of(const RegistryView& view, const ChangeStore& c) {
  const GroupRecord* group = view.group(c.group);
  if (!group || !group->store) return {group_text(c.group), {}, true};
  StoreRecord changed = *group->store;
  c.change.apply_to(changed);
  return {group_text(c.group), etag_of(*group), changed == *group->store};
}

ConditionSubject subject_of(const RegistryView& view, const DeleteGroup& c) {
  const GroupRecord* group = view.group(c.group);
  const std::optional<uint64_t> etag = group ? etag_of(*group) : std::nullopt;
  return {group_text(c.group), etag, !etag};
}

std::string unmet_for(const ConditionSubject& subject, const Precondition& wanted) {
  if (subject.stays_the_same) return {};
  if (wanted.kind == Precondition::Kind::kAbsent) {
    if (!subject.etag) return {};
    return subject.name + " already exists, so nothing was changed; read it, and send its ETag " +
           "if you want to change it";
  }
  if (!subject.etag) {
    return subject.name + " does not exist, so nothing was changed; it may have been removed " +
           "since you read it. To create it again, send the change without an ETag";
  }
  if (wanted.kind == Precondition::Kind::kExists) return {};
  if (std::ranges::count(wanted.etags, *subject.etag) > 0) return {};
  return subject.name + " has changed since you read it, so this request has changed nothing; " +
         "read it again, and repeat your change with its new ETag";
}

/// The field of any command that has one, with the constness of `command`.
template <class Field, class Variant>
Field* precondition_field(Variant& command) {
  return std::visit(
      [](auto& c) -> Field* {
        if constexpr (requires { c.precondition; }) {
          return &c.precondition;
        } else {
          return nullptr;
        }
      },
      command);
}

}  // namespace

uint64_t etag_of(const auth::User& user) {
  return etag_of_fields(user.name, user.grants, user.tokens);
}

uint64_t etag_of(const placement::Rule& rule) { return etag_of_fields(rule); }

std::optional<uint64_t> etag_of(const GroupRecord& group) {
  if (group.id == kRegistryGroup || is_range_group(group.id)) return std::nullopt;
  // The serial numbers of founders are never used again.
  if (!group.store) return etag_of_fields(group.id, group.founders);
  const StoreSettings& s = group.store->settings;
  const auto etag_with = [&](const auto&... more) {
    return etag_of_fields(group.id, group.founders, s.port, s.quota_bytes, s.compact_after_s,
                          s.progress_s, s.first_revision, s.client_ca, s.requests_per_s,
                          group.store->restoring, group.store->snapshot_format, more...);
  };
  return s.chosen_limits ? etag_with(*s.chosen_limits) : etag_with();
}

const Precondition* precondition_of(const RegistryCommand& command) {
  const auto* field = precondition_field<const Precondition, const CommandVariant>(command);
  return field && field->kind != Precondition::Kind::kNone ? field : nullptr;
}

void remove_precondition(RegistryCommand& command) {
  if (auto* field = precondition_field<Precondition, CommandVariant>(command)) *field = {};
}

std::string unmet_precondition(const RegistryView& view, const RegistryCommand& command) {
  if (!precondition_of(command)) return {};
  return std::visit(
      [&view](const auto& c) -> std::string {
        if constexpr (requires { c.precondition; }) {
          return unmet_for(subject_of(view, c), c.precondition);
        } else {
          return {};
        }
      },
      static_cast<const CommandVariant&>(command));
}

}  // namespace multiraft::registry
