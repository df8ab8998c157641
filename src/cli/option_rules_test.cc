#include "cli/option_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

#include "cli/command_line.h"

namespace multiraft::cli {
namespace {

CommandLine parse_text(const std::string& text) {
  std::vector<std::string> words = {"multiraftctl"};
  std::istringstream in(text);
  for (std::string word; in >> word;) words.push_back(word == "''" ? "" : word);
  std::vector<const char*> argv;
  argv.reserve(words.size());
  for (const std::string& word : words) argv.push_back(word.c_str());
  return parse_command_line(static_cast<int>(argv.size()), argv.data());
}

/// Empty if the line is accepted.
std::string refusal_of(const std::string& text) {
  const CommandLine line = parse_text(text);
  EXPECT_TRUE(line.command != nullptr || line.exit == Exit::kUsage) << text;
  return line.command != nullptr ? "" : line.text;
}

std::string shortest_line(const Command& command) {
  std::string line(command.name);
  for (const ArgumentSpec& argument : command.arguments) line += argument.required ? " 1" : "";
  return line;
}

/// Null if the command has no such option.
const OptionSpec* find_option(const Command& command, std::string_view name) {
  for (const auto* options : {&command.options, &global_options()}) {
    const auto found = std::ranges::find(*options, name, &OptionSpec::name);
    if (found != options->end()) return &*found;
  }
  return nullptr;
}

std::string option_words(const OptionSpec& option) {
  return " --" + std::string(option.name) + (option.value.empty() ? "" : " 1");
}

// etcd-io/etcd#5993 and #7129: commands accepted the global option for JSON, and printed text.
TEST(OptionRules, GlobalOption_IsAcceptedExactlyWhereItIsUsed) {
  for (const Command& command : commands()) {
    for (const OptionSpec& option : global_options()) {
      if (std::ranges::count(command.rules, option.name, &OptionRule::option) > 0) continue;
      const std::string line = option_words(option) + " " + shortest_line(command);
      EXPECT_EQ(refusal_of(line).empty(), accepts_global(command, option.name)) << line;
    }
    EXPECT_EQ(refusal_of("--endpoints a:1 --cacert a --token-file b " + shortest_line(command)),
              "");
  }
}

TEST(OptionRules, EveryRule_NamesOptionsOfItsCommand_AndIsEnforced) {
  for (const Command& command : commands()) {
    for (const OptionRule& rule : command.rules) {
      const OptionSpec* const option = find_option(command, rule.option);
      ASSERT_NE(option, nullptr) << command.name << " " << rule.option;
      const std::string line = shortest_line(command) + option_words(*option);
      if (rule.kind == OptionRule::Kind::kNeeds) {
        EXPECT_NE(refusal_of(line), "") << line;
      }
      for (const std::string_view name : rule.others) {
        const OptionSpec* const other = find_option(command, name);
        ASSERT_NE(other, nullptr) << command.name << " " << name;
        if (rule.kind == OptionRule::Kind::kNeeds) continue;
        EXPECT_NE(refusal_of(line + option_words(*other)), "") << line << " " << name;
      }
    }
  }
}

TEST(OptionRules, IgnoredOption_IsRefusedInEachSpelling_WithAdvice) {
  const std::pair<const char*, const char*> cases[] = {
      {"backup follow here --group 7", "A backup has all groups"},
      {"-g7 backup restore here", "--only"},
      {"feed -g 7 list", "sharded keyspace"},
      {"--group=7 health", "MULTIRAFTCTL_GROUP"},
      {"-o json man", "--output"},
      {"export -o json", "--format"},
      {"del k --yes", "--yes needs --prefix"},
      {"scan --count --keys-only", "--count cannot be used with --keys-only"},
      {"elect e --listen --ttl 5", "does not campaign"},
      {"bench get --value-bytes 5", "bench get cannot use --value-bytes"},
      {"unsafe recover --lost 2 --lost 3", "only once"},
  };
  for (const auto& [line, advice] : cases) {
    EXPECT_NE(refusal_of(line).find(advice), std::string::npos) << line << ": " << refusal_of(line);
  }
}

TEST(OptionRules, OptionWithoutEffectOfItsOwn_IsAccepted) {
  for (const char* line : {"version --timeout 5", "health --group ''", "del k --yes=false",
                           "put k v --ttl 5 --ttl 5", "-g 1 get k -g 2", "del --prefix k --yes",
                           "export --file a -o json", "lock l -- ls -o json", "put -- -o json"}) {
    EXPECT_EQ(refusal_of(line), "") << line;
  }
}

TEST(OptionRules, VariableOfTheEnvironment_IsNeverRefused) {
  const char* const names[] = {"group", "output", "timeout"};
  for (const char* name : names) setenv(variable_of(name).c_str(), "1", 1);
  for (const Command& command : commands()) EXPECT_EQ(refusal_of(shortest_line(command)), "");
  EXPECT_EQ(parse_text("get k").arguments.text("group"), "1");
  EXPECT_NE(refusal_of("health --group 1"), "");
  for (const char* name : names) unsetenv(variable_of(name).c_str());
}

}  // namespace
}  // namespace multiraft::cli
