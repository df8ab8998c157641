#include "cli/command_line.h"

#include <absl/strings/numbers.h>

#include <CLI/CLI.hpp>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <sstream>
#include <utility>

#include "multiraft/status.h"

namespace multiraft::cli {
namespace {

/// The memory into which CLI11 writes one option or argument of one command.
struct Slot {
  std::string_view name;
  CLI::Option* option = nullptr;
  std::string value;
  bool is_switch = false;
};

struct Parser {
  CLI::App app{"Works with a multiraft cluster over HTTP.", "multiraftctl"};
  std::deque<Slot> slots;                     ///< CLI11 refers to its elements.
  std::map<std::string, CLI::App*> subjects;  ///< "member"
  std::map<const CLI::App*, std::vector<Slot*>> slots_of;
  std::map<const CLI::App*, const Command*> command_of;
};

void add_option(Parser& parser, CLI::App& app, const OptionSpec& spec) {
  Slot& slot = parser.slots.emplace_back();
  slot.name = &app == &parser.app && spec.name == "key" ? kClientKeyArgument : spec.name;
  slot.is_switch = spec.value.empty();
  const std::string flags = (spec.name.size() == 1 ? "-" : "--") + std::string(spec.name) +
                            (spec.name == "output"  ? ",-o"
                             : spec.name == "group" ? ",-g"
                                                    : "");
  if (slot.is_switch) {
    const std::string help(spec.help);  // CLI11 would take a temporary string for a result.
    slot.option = app.add_flag(flags, help);
  } else {
    slot.option = app.add_option(flags, slot.value, std::string(spec.help));
    slot.option->type_name(std::string(spec.value))->take_last();
    std::string variable = "MULTIRAFTCTL_";
    for (const char c : spec.name) variable += c == '-' ? '_' : static_cast<char>(std::toupper(c));
    if (&app == &parser.app) slot.option->envname(variable);
  }
  parser.slots_of[&app].push_back(&slot);
}

void add_argument(Parser& parser, CLI::App& app, const ArgumentSpec& spec) {
  Slot& slot = parser.slots.emplace_back();
  slot.name = spec.name;
  slot.option = app.add_option(std::string(spec.name), slot.value, std::string(spec.help));
  slot.option->required(spec.required);
  parser.slots_of[&app].push_back(&slot);
}

/// "member add" becomes the command `add` below `member`.
CLI::App& add_command(Parser& parser, const Command& command) {
  CLI::App* parent = &parser.app;
  std::string_view name = command.name;
  if (const size_t blank = name.find(' '); blank != std::string_view::npos) {
    const std::string subject(name.substr(0, blank));
    CLI::App*& found = parser.subjects[subject];
    if (found == nullptr) {
      found = parent->add_subcommand(subject);
      found->require_subcommand(1);
    }
    parent = found;
    name.remove_prefix(blank + 1);
    const std::string others = parent->get_description();
    parent->description(others + (others.empty() ? "" : ", ") + std::string(name));
  }
  CLI::App* app = parent->add_subcommand(std::string(name), std::string(command.help));
  if (name == "list") app->alias("ls");
  parser.command_of[app] = &command;
  return *app;
}

void build(Parser& parser) {
  // Allows global options before and after the command.
  parser.app.fallthrough();
  parser.app.require_subcommand(1);
  parser.app.footer(
      "Exit status: 0 done, 1 failure, 2 usage, 3 not found, 4 a condition was not met,\n5 not "
      "applied (try again), 6 may have been applied, 7 not allowed, "
      "8 unhealthy.");
  for (const OptionSpec& option : global_options()) add_option(parser, parser.app, option);
  for (const Command& command : commands()) {
    CLI::App& app = add_command(parser, command);
    for (const ArgumentSpec& argument : command.arguments) add_argument(parser, app, argument);
    for (const OptionSpec& option : command.options) add_option(parser, app, option);
  }
}

/// Whether a switch that was given is on. CLI11 cannot tell `--yes=` from `--yes`, and the former
/// is what an unset variable leaves of `--yes=$CONFIRM`.
Result<bool> switch_value(std::string_view name, std::span<const char* const> words) {
  const std::string flag = "--" + std::string(name);
  bool is_on = true;
  for (const std::string_view word : words) {
    if (word == "--") break;
    if (word == flag) is_on = true;
    if (!word.starts_with(flag + "=")) continue;
    const std::string value(word.substr(flag.size() + 1));
    if (name == "if-none-match" && value == "*") {
      is_on = true;  // As in HTTP.
    } else if (!absl::SimpleAtob(value, &is_on)) {
      return Status(StatusCode::kInvalidArgument,
                    flag + " is true or false, not \"" + value + "\"");
    }
  }
  return is_on;
}

Status collect(const Parser& parser, const CLI::App& app, std::span<const char* const> words,
               Arguments& out) {
  const auto slots = parser.slots_of.find(&app);
  if (slots == parser.slots_of.end()) return Status::ok();
  for (const Slot* slot : slots->second) {
    if (slot->option->count() == 0) continue;
    if (!slot->is_switch) {
      out.set(slot->name, slot->value);
      continue;
    }
    const Result<bool> is_on = switch_value(slot->name, words);
    if (!is_on) return is_on.status();
    if (*is_on) out.set(slot->name, "true");
  }
  return Status::ok();
}

}  // namespace

CommandLine parse_command_line(int argc, const char* const* argv) {
  CommandLine out;
  Parser parser;
  build(parser);
  try {
    parser.app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::ostringstream text, wrong;
    const int status = parser.app.exit(error, text, wrong);
    out.exit = status == 0 ? Exit::kOk : Exit::kUsage;
    out.text = status == 0 ? text.str() : wrong.str();
    return out;
  }
  const CLI::App* app = &parser.app;
  for (;; app = app->get_subcommands().front()) {
    const Status read = collect(parser, *app, {argv, static_cast<size_t>(argc)}, out.arguments);
    if (!read) {
      out.exit = Exit::kUsage;
      out.text = "multiraftctl: " + read.message() + "\n";
      return out;
    }
    if (app->get_subcommands().empty()) break;
  }
  out.command = parser.command_of.at(app);
  return out;
}

}  // namespace multiraft::cli
