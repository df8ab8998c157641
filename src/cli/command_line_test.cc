#include "cli/command_line.h"

#include <gtest/gtest.h>

#include <set>

#include "cli/manual.h"

namespace multiraft::cli {
namespace {

CommandLine parse(std::vector<const char*> words) {
  words.insert(words.begin(), "multiraftctl");
  return parse_command_line(static_cast<int>(words.size()), words.data());
}

TEST(CommandLine, Verb_WithArgumentsAndOptionsAnywhere) {
  for (const auto& words :
       std::vector<std::vector<const char*>>{{"--group", "7", "put", "k", "v", "--ttl", "5"},
                                             {"put", "--group=7", "k", "--ttl=5", "v"},
                                             {"put", "k", "v", "--ttl", "5", "-g", "7"}}) {
    const CommandLine line = parse(words);
    ASSERT_NE(line.command, nullptr) << line.text;
    EXPECT_EQ(line.command->name, "put");
    EXPECT_EQ(line.arguments.text("KEY"), "k");
    EXPECT_EQ(line.arguments.text("VALUE"), "v");
    EXPECT_EQ(line.arguments.text("ttl"), "5");
    EXPECT_EQ(line.arguments.text("group"), "7");
    EXPECT_FALSE(line.arguments.has("if-match"));
  }
}

TEST(CommandLine, VerbOfTwoWords) {
  const CommandLine line = parse({"member", "add", "4", "--learner"});
  ASSERT_NE(line.command, nullptr) << line.text;
  EXPECT_EQ(line.command->name, "member add");
  EXPECT_EQ(line.arguments.text("NODE"), "4");
  EXPECT_TRUE(line.arguments.has("learner"));
}

TEST(CommandLine, Ls_MeansList) {
  const CommandLine line = parse({"range", "ls"});
  ASSERT_NE(line.command, nullptr) << line.text;
  EXPECT_EQ(line.command->name, "range list");
}

TEST(CommandLine, ValuesThatLookLikeOptions_FollowTwoDashes) {
  const CommandLine line = parse({"put", "--", "-k", "--v"});
  ASSERT_NE(line.command, nullptr) << line.text;
  EXPECT_EQ(line.arguments.text("KEY"), "-k");
  EXPECT_EQ(line.arguments.text("VALUE"), "--v");
}

TEST(CommandLine, StandardInput_IsAValue) {
  EXPECT_EQ(parse({"put", "k", "-"}).arguments.text("VALUE"), "-");
}

TEST(CommandLine, WhatIsWrong_IsUsage) {
  for (const auto& words : std::vector<std::vector<const char*>>{
           {}, {"member"}, {"nonsense"}, {"get"}, {"get", "a", "b"}, {"get", "a", "--ttl", "1"}}) {
    const CommandLine line = parse(words);
    EXPECT_EQ(line.command, nullptr);
    EXPECT_EQ(line.exit, Exit::kUsage);
    EXPECT_FALSE(line.text.empty());
  }
}

TEST(CommandLine, Help_IsNoError) {
  const CommandLine line = parse({"--help"});
  EXPECT_EQ(line.command, nullptr);
  EXPECT_EQ(line.exit, Exit::kOk);
  EXPECT_NE(line.text.find("watch"), std::string::npos);
}

TEST(Commands, NamesAreUnique_AndHelpIsASentence) {
  std::set<std::string_view> names;
  for (const Command& command : commands()) {
    EXPECT_TRUE(names.insert(command.name).second) << command.name;
    EXPECT_TRUE(command.help.ends_with('.')) << command.name;
    EXPECT_NE(command.run, nullptr) << command.name;
  }
}

TEST(Manual, NamesEveryVerbAndOption) {
  const std::string page = manual_page("1.2.3");
  const std::string script = completion_script("bash");
  for (const Command& command : commands()) {
    // In the language of manual pages a plain "-" is a hyphen that nobody can search for.
    std::string name;
    for (const char c : command.name) name.append(c == '-' ? "\\" : "").push_back(c);
    EXPECT_NE(page.find(".SS " + name), std::string::npos) << command.name;
    EXPECT_NE(script.find("\"" + std::string(command.name) + "\""), std::string::npos)
        << command.name;
  }
  EXPECT_EQ(completion_script("tcsh"), "");
}

}  // namespace
}  // namespace multiraft::cli
