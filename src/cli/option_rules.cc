#include "cli/option_rules.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>
#include <vector>

namespace multiraft::cli {
namespace {

struct OptionalGlobal {
  std::string_view name;
  Uses use;
  std::string_view refusal;  ///< Follows the name of the command.
};

/// The other global options describe the connection, so a script may give them to every command.
constexpr std::array<OptionalGlobal, 2> kOptionalGlobals = {{
    {"group", kUsesGroup, " does not work on a group that is chosen with --group"},
    {"output", kUsesOutput, " prints nothing that --output could format"},
}};

/// What those who gave --group have probably meant.
std::string_view instead_of_group(std::string_view command) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kAdvice = {{
      {"backup restore", "Choose groups with --only. "},
      {"backup rollback",
       "It works on the sharded keyspace; backup restore --only restores a group. "},
      {"backup ", "A backup has all groups and ranges; export saves the keys of one group. "},
      {"feed ", "Feeds cover the sharded keyspace. "},
      {"snapshot ", "Snapshots cover the sharded keyspace. "},
      {"group list", "group show GROUP shows one group. "},
      {"group ", "Give the group as an argument. "},
  }};
  for (const auto& [start, advice] : kAdvice) {
    if (command.starts_with(start)) return advice;
  }
  return "";
}

Status refuse_option(std::string message, std::string_view why = "") {
  if (!why.empty()) message.append(": ").append(why);
  return {StatusCode::kInvalidArgument, std::move(message)};
}

Status check_rule(const Command& command, const OptionRule& rule,
                  const std::set<std::string, std::less<>>& typed) {
  if (!typed.contains(rule.option)) return Status::ok();
  const std::string flag = "--" + std::string(rule.option);
  const auto given =
      std::ranges::find_if(rule.others, [&](auto other) { return typed.contains(other); });
  if (rule.kind == OptionRule::Kind::kExcludes) {
    if (given == rule.others.end()) return Status::ok();
    return refuse_option(flag + " cannot be used with --" + std::string(*given),
                         rule.why.empty() ? "leave out one of them" : rule.why);
  }
  if (given != rule.others.end()) return Status::ok();
  if (rule.others.empty()) {
    return refuse_option(std::string(command.name) + " cannot use " + flag, rule.why);
  }
  const std::vector<std::string> others(rule.others.begin(), rule.others.end());
  return refuse_option(flag + " needs --" + absl::StrJoin(others, " or --"), rule.why);
}

}  // namespace

bool accepts_global(const Command& command, std::string_view option) {
  const auto* const found = std::ranges::find(kOptionalGlobals, option, &OptionalGlobal::name);
  return found == kOptionalGlobals.end() || (command.uses & found->use) != 0;
}

std::string globals_sentence(const Command& command) {
  const bool has_group = accepts_global(command, "group");
  if (!accepts_global(command, "output")) return has_group ? "Also takes --group." : "";
  return has_group ? "Also takes --group and --output." : "Also takes --output.";
}

Status check_option_rules(const Command& command, const std::set<std::string, std::less<>>& typed) {
  for (const OptionalGlobal& global : kOptionalGlobals) {
    if (!typed.contains(global.name) || accepts_global(command, global.name)) continue;
    std::string message = std::string(command.name).append(global.refusal).append(". ");
    if (global.use == kUsesGroup) message += instead_of_group(command.name);
    return refuse_option(message.append("Leave the option out, or set ")
                             .append(variable_of(global.name))
                             .append(" as a default for the commands that use it"));
  }
  for (const OptionRule& rule : command.rules) MR_RETURN_IF_ERROR(check_rule(command, rule, typed));
  return Status::ok();
}

std::string variable_of(std::string_view option) {
  std::string variable = "MULTIRAFTCTL_";
  for (const char c : option) variable += c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return variable;
}

}  // namespace multiraft::cli
