#include "cli/command_line.h"

#include <absl/strings/numbers.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <sstream>
#include <utility>

#include "multiraft/status.h"

#include "base/typed_duration.h"
#include "base/typed_path.h"
#include "base/typed_text.h"
#include "cli/option_rules.h"
#include "cli/suggestion.h"

namespace multiraft::cli {
namespace {

/// The memory into which CLI11 writes one option or argument of one command.
struct Slot {
  std::string_view name;
  CLI::Option* option = nullptr;
  std::string value;
  bool is_switch = false;
  bool is_seconds = false;
  bool is_size = false;
  bool is_path = false;
  Dash dash = Dash::kRefused;
};

struct Parser {
  CLI::App app{"Works with a multiraft cluster over HTTP.", "multiraftctl"};
  std::map<std::string, CLI::App*> subjects;             ///< "member"
  std::map<const CLI::App*, std::deque<Slot>> slots_of;  ///< CLI11 refers to the slots.
  std::map<const CLI::App*, const Command*> command_of;
};

bool names_path(std::string_view placeholder) {
  return placeholder == "FILE" || placeholder == "DIR" || placeholder == "CERTIFICATE";
}

void add_option(Parser& parser, CLI::App& app, const OptionSpec& spec) {
  Slot& slot = parser.slots_of[&app].emplace_back();
  slot.name = &app == &parser.app && spec.name == "key" ? kClientKeyArgument : spec.name;
  slot.is_switch = spec.value.empty();
  slot.is_seconds = spec.value == "SECONDS";
  slot.is_size = spec.value == "SIZE";
  slot.is_path = names_path(spec.value);
  slot.dash = spec.dash;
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
    if (&app == &parser.app) slot.option->envname(variable_of(spec.name));
  }
}

void add_argument(Parser& parser, CLI::App& app, const ArgumentSpec& spec) {
  if (spec.name == kCommandArgument) {
    app.footer(std::string(spec.name) + ": " + std::string(spec.help) + ".");
    return;
  }
  Slot& slot = parser.slots_of[&app].emplace_back();
  slot.name = spec.name;
  slot.is_path = names_path(spec.name);
  slot.dash = spec.dash;
  slot.option = app.add_option(std::string(spec.name), slot.value, std::string(spec.help));
  slot.option->required(spec.required);
}

std::string subject_help(const std::string& subject) {
  static const std::map<std::string, std::string> kHelp = {
      {"backup", "Backups of the cluster"},
      {"bench", "Benchmarks"},
      {"cluster", "The cluster as a whole"},
      {"feed", "Change feeds"},
      {"group", "Explicit groups"},
      {"leader", "The leader of a group"},
      {"member", "The members of a group"},
      {"node", "The nodes of the cluster"},
      {"operation", "Changes in progress"},
      {"placement", "Automatic moves of ranges"},
      {"range", "Shards of the keyspace"},
      {"rule", "Placement rules"},
      {"security", "Certificates and secrets"},
      {"set-aside", "Copies that a recovery has kept"},
      {"snapshot", "Snapshots"},
      {"token", "The tokens of users"},
      {"unsafe", "Disaster recovery"},
      {"user", "Users and their grants"}};
  const auto found = kHelp.find(subject);
  return found == kHelp.end() ? "" : found->second + ": ";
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
    parent->description((others.empty() ? subject_help(subject) : others + ", ") +
                        std::string(name));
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
    if (const std::string globals = globals_sentence(command); !globals.empty()) {
      app.footer(globals + "\n" + app.get_footer());
    }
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

/// "2m" becomes "120", and "2KiB" becomes "2048". The command checks the range of the number.
Result<std::string> without_unit(const Slot& slot) {
  const bool is_number = slot.value.find_first_not_of("0123456789") == std::string::npos;
  if (!slot.is_size && (!slot.is_seconds || is_number)) return slot.value;
  const Result<uint64_t> number = slot.is_size ? typed_size(slot.value) : typed_seconds(slot.value);
  if (number) return std::to_string(*number);
  return Status(StatusCode::kInvalidArgument, "--" + std::string(slot.name) + " cannot be \"" +
                                                  slot.value + "\": " + number.status().message());
}

Status check_path(const Slot& slot) {
  if (!slot.is_path || (slot.dash == Dash::kStandardStream && slot.value == "-")) {
    return Status::ok();
  }
  const Status local = check_local_path(slot.value);
  return local ? local : Status(local.code(), slot.option->get_name() + ": " + local.message());
}

/// Only a global option may be replaced by a later one, so that a script can override its own
/// defaults. Those who repeat another option usually mean both values, as in --only 7 --only 8.
Status check_repetition(const Slot& slot) {
  const std::vector<std::string>& values = slot.option->results();
  if (slot.is_switch || std::ranges::count(values, values.back()) == std::ssize(values)) {
    return Status::ok();
  }
  return {StatusCode::kInvalidArgument,
          slot.option->get_name() + " is given with different values; give it only once"};
}

/// Adds to `typed` the options that are in effect and do not come from the environment.
Status collect(const Parser& parser, const CLI::App& app, std::span<const char* const> words,
               Arguments& out, std::set<std::string, std::less<>>& typed) {
  const auto slots = parser.slots_of.find(&app);
  if (slots == parser.slots_of.end()) return Status::ok();
  for (const Slot& slot : slots->second) {
    if (slot.option->count() == 0) continue;
    MR_RETURN_IF_ERROR(check_path(slot));
    const bool is_global = &app == &parser.app;
    if (!is_global) MR_RETURN_IF_ERROR(check_repetition(slot));
    if (!slot.is_switch) {
      // An empty global option, as in --group "$GROUP", means its default.
      if (!is_global ||
          (!slot.value.empty() && std::ranges::count(app.parse_order(), slot.option) > 0)) {
        typed.emplace(slot.name);
      }
      const Result<std::string> value = without_unit(slot);
      if (!value) return value.status();
      out.set(slot.name, *value);
      continue;
    }
    const Result<bool> is_on = switch_value(slot.name, words);
    if (!is_on) return is_on.status();
    if (!*is_on) continue;
    out.set(slot.name, "true");
    typed.emplace(slot.name);
  }
  return Status::ok();
}

std::string unknown_word(std::string_view kind, const std::string& dashes, std::string_view word,
                         const std::vector<std::string>& candidates, const std::string& verb) {
  const std::string meant = suggestion_for(word, candidates);
  return "there is no " + std::string(kind) + " \"" + dashes + std::string(word) + "\"" +
         (meant.empty() ? "" : "; did you mean \"" + dashes + meant + "\"?") +
         "\n`multiraftctl help" + verb + "` lists them.";
}

/// Follows the words as far as they name a command and its options. Returns a message for the first
/// one that does not, because CLI11 would only say that something is missing.
std::string find_command(const Parser& parser, std::span<const char* const> words,
                         const CLI::App*& app) {
  std::string verb;
  app = &parser.app;
  for (size_t i = 1; i < words.size() && std::string_view(words[i]) != "--"; ++i) {
    const std::string word = words[i];
    std::vector<std::string> known;
    if (word.starts_with('-') && word.size() > 1) {
      const std::string name = word.substr(0, word.find('='));
      const CLI::Option* option = app->get_option_no_throw(name);
      if (option == nullptr) option = parser.app.get_option_no_throw(name);
      if (option != nullptr && name == word && option->get_expected_min() > 0) ++i;
      if (option != nullptr || !word.starts_with("--")) continue;
      for (const CLI::App* owner : {app, &parser.app}) {
        for (const CLI::Option* each : owner->get_options()) {
          known.insert(known.end(), each->get_lnames().begin(), each->get_lnames().end());
        }
      }
      return unknown_word("option", "--", name.substr(2), known, verb);
    }
    if (parser.command_of.contains(app)) continue;
    const auto below = app->get_subcommands([](const CLI::App*) { return true; });
    const auto found =
        std::ranges::find_if(below, [&](const CLI::App* each) { return each->check_name(word); });
    if (found == below.end()) {
      for (const CLI::App* each : below) known.push_back(each->get_name());
      // These are etcdctl's commands for backups.
      if (verb == " snapshot" && (word == "save" || word == "restore")) {
        return "there is no command \"snapshot " + word + "\"; did you mean \"backup " + word +
               "\"?\nA snapshot stays in the cluster, and only serves reads. For a file of "
               "`etcdctl snapshot save`, see `multiraftctl help group restore`.";
      }
      return unknown_word("command", "", word, known, verb);
    }
    app = *found;
    verb += " " + word;
  }
  return {};
}

/// Turns `help VERB` into `VERB --help`, and `--version` into `version`.
std::vector<const char*> usual_words(std::span<const char* const> given) {
  std::vector<const char*> words(given.begin(), given.end());
  for (size_t i = 1; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--version" || word == "-version") words[i] = "version";
    if (word == "help" || word == "-help") {
      words.erase(words.begin() + static_cast<ptrdiff_t>(i));
      words.push_back("--help");
    }
    if (!word.starts_with('-') || word.ends_with("version") || word.ends_with("help")) break;
    // Every global option has a value, as in --group=7, -g7 or the next word.
    if (word.starts_with("--") ? word.find('=') == std::string_view::npos : word.size() == 2) ++i;
  }
  return words;
}

CommandLine usage_error(const std::string& why) {
  return {.exit = Exit::kUsage, .text = "multiraftctl: " + why + "\n"};
}

}  // namespace

CommandLine parse_command_line(int argc, const char* const* argv) {
  CommandLine out;
  Parser parser;
  build(parser);
  std::vector<const char*> words = usual_words({argv, static_cast<size_t>(argc)});
  const CLI::App* named = nullptr;
  const std::string unknown = find_command(parser, words, named);
  const auto command = parser.command_of.find(named);
  std::string hint;
  if (command != parser.command_of.end() &&
      std::ranges::count(command->second->arguments, kCommandArgument, &ArgumentSpec::name) > 0) {
    const std::string name(command->second->name);
    hint = "Put -- before the command to run, as in: multiraftctl " + name + " NAME" +
           (name == "elect" ? " VALUE" : "") + " -- echo hi";
    const auto dashes = std::find(words.begin(), words.end(), std::string_view("--"));
    if (dashes != words.end()) out.arguments.command.assign(dashes + 1, words.end());
    if (dashes != words.end()) hint.clear();
    words.erase(dashes, words.end());
  }
  const auto is_at = [](std::string_view word) {
    return word == "--at" || word.starts_with("--at=");
  };
  if (hint.empty() && unknown.empty() && std::ranges::any_of(words, is_at)) {
    hint = "Put a time that contains spaces in quotes, as in: --at \"$(date)\"";
  }
  if (!unknown.empty()) return usage_error(unknown + (hint.empty() ? "" : "\n" + hint));
  try {
    parser.app.parse(static_cast<int>(words.size()), words.data());
  } catch (const CLI::ParseError& error) {
    std::ostringstream text, wrong;
    const int status = parser.app.exit(error, text, wrong);
    if (status == 0) return {.exit = Exit::kOk, .text = text.str()};
    if (!hint.empty() && status == static_cast<int>(CLI::ExitCodes::ExtrasError))
      wrong << hint << "\n";
    return {.exit = Exit::kUsage, .text = wrong.str()};
  }
  const CLI::App* app = &parser.app;
  std::set<std::string, std::less<>> typed;
  for (;; app = app->get_subcommands().front()) {
    const Status read = collect(parser, *app, words, out.arguments, typed);
    if (!read) return usage_error(read.message());
    if (app->get_subcommands().empty()) break;
  }
  out.command = parser.command_of.at(app);
  if (const Status fits = check_option_rules(*out.command, typed); !fits) {
    return usage_error(fits.message());
  }
  return out;
}

}  // namespace multiraft::cli
