#include "cli/manual.h"

#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <map>
#include <string_view>
#include <vector>

#include "cli/command.h"
#include "cli/option_rules.h"

namespace multiraft::cli {
namespace {

/// The words that may follow a first word: "" -> "get put member ...", "member" -> "add list".
std::map<std::string, std::string, std::less<>> words_after() {
  std::map<std::string, std::string, std::less<>> words;
  const auto add = [&](std::string_view before, std::string_view word) {
    std::string& list = words[std::string(before)];
    if ((" " + list + " ").find(" " + std::string(word) + " ") != std::string::npos) return;
    list += (list.empty() ? "" : " ") + std::string(word);
  };
  for (const Command& command : commands()) {
    const size_t blank = command.name.find(' ');
    add("", command.name.substr(0, blank));
    if (blank != std::string_view::npos) {
      add(command.name.substr(0, blank), command.name.substr(blank + 1));
    }
    for (const OptionSpec& option : command.options) {
      add(command.name, "--" + std::string(option.name));
    }
    for (const OptionSpec& option : global_options()) {
      if (accepts_global(command, option.name)) add(command.name, "--" + std::string(option.name));
    }
  }
  return words;
}

/// The script looks for the command: the first one or two words that are not options.
constexpr const char* kBash = R"(_multiraftctl() {
  local current=${COMP_WORDS[COMP_CWORD]} verb= word
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ $word == -* ]] && continue
    case "${verb:+$verb }$word" in
@VERBS@) verb=${verb:+$verb }$word ;;
    esac
  done
  case "$verb" in
@WORDS@  esac
}
complete -o default -F _multiraftctl multiraftctl
)";

std::string fish_script() {
  std::string script;
  for (const auto& [before, after] : words_after()) {
    std::string condition = before.empty() ? "__fish_use_subcommand" : "true";
    for (const absl::string_view word : absl::StrSplit(before, ' ', absl::SkipEmpty())) {
      condition += "; and __fish_seen_subcommand_from " + std::string(word);
    }
    script += "complete -c multiraftctl -n '" + condition + "' -a '" + after + "'\n";
  }
  return script;
}

/// Escapes characters that have a meaning in roff: backslashes, leading dots and hyphens.
std::string roff(std::string_view text) {
  const std::string out = absl::StrReplaceAll(std::string(text), {{"-", "\\-"}, {"\\", "\\e"}});
  return out.starts_with('.') ? "\\&" + out : out;
}

std::string roff_options(const std::vector<OptionSpec>& options) {
  std::string out;
  for (const OptionSpec& option : options) {
    out += ".TP\n.B \\-\\-" + roff(option.name) +
           (option.value.empty() ? "" : " \\fI" + roff(option.value) + "\\fR") + "\n" +
           roff(option.help) + "\n";
  }
  return out;
}

}  // namespace

std::string completion_script(const std::string& shell) {
  if (shell == "fish") return fish_script();
  std::string verbs, words;
  for (const auto& [before, after] : words_after()) {
    if (!before.empty()) verbs += (verbs.empty() ? "      " : " | ") + ("\"" + before + "\"");
    words +=
        "    \"" + before + "\") COMPREPLY=($(compgen -W \"" + after + "\" -- \"$current\")) ;;\n";
  }
  const std::string bash = absl::StrReplaceAll(kBash, {{"@VERBS@", verbs}, {"@WORDS@", words}});
  if (shell == "bash") return bash;
  if (shell == "zsh") return "autoload -U +X bashcompinit && bashcompinit\n" + bash;
  return {};
}

std::string manual_page(const std::string& version) {
  std::string out = ".TH MULTIRAFTCTL 1 \"\" \"multiraft " + version + "\"\n" +
                    ".SH NAME\n"
                    "multiraftctl \\- works with a multiraft cluster over HTTP\n"
                    ".SH SYNOPSIS\n"
                    ".B multiraftctl\n"
                    ".RI [ OPTIONS ] \" COMMAND \" [ ARGUMENTS ]\n"
                    ".SH OPTIONS\n"
                    "Options may come before or after the command. Each can also be set in the "
                    "environment: MULTIRAFTCTL_ENDPOINTS and so on.\n";
  out += roff_options(global_options()) + ".SH COMMANDS\n";
  for (const Command& command : commands()) {
    out += ".SS " + roff(command.name);
    for (const ArgumentSpec& argument : command.arguments) {
      const std::string name(argument.name);
      out += " " + (argument.required ? name : "[" + name + "]");
    }
    const std::string globals = globals_sentence(command);
    out += "\n" + roff(command.help) + (globals.empty() ? "" : " " + roff(globals)) + "\n";
    for (const ArgumentSpec& argument : command.arguments) {
      out += ".TP\n.I " + roff(argument.name) + "\n" + roff(argument.help) + "\n";
    }
    out += roff_options(command.options);
  }
  return out +
         ".SH EXIT STATUS\n0 done, 1 failure, 2 usage, 3 not found, 4 a condition was not met, 5 "
         "certainly not applied, 6 may have been applied, 7 not allowed, 8 unhealthy.\n";
}

}  // namespace multiraft::cli
