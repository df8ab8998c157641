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

TEST(CommandLine, OnlyReadsAndWritesOfKeys_SkipTheCheckForOneCluster) {
  const std::set<std::string_view> reading_verbs = {
      "export", "get", "inspect", "list", "ok-to-stop", "revocations", "show", "status", "verify"};
  const std::set<std::string_view> others = {
      "add",  "append",         "del", "events", "health", "max",   "operation wait", "put",
      "scan", "set-aside read", "top", "txn",    "watch",  "whoami"};
  for (const Command& command : commands()) {
    if ((command.uses & kUsesCluster) == 0) continue;
    const std::string_view verb = command.name.substr(command.name.rfind(' ') + 1);
    EXPECT_EQ((command.uses & kChanges) == 0,
              reading_verbs.contains(verb) || others.contains(command.name))
        << command.name;
  }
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

/// Command lines that lack only a path at their end.
const std::vector<std::vector<const char*>> kBeforeAPath = {{"group", "restore", "7", "1"},
                                                            {"set-aside", "export", "1", "7-1"},
                                                            {"security", "init"},
                                                            {"security", "tenant"},
                                                            {"security", "rotate"},
                                                            {"security", "node", "admin", "--out"},
                                                            {"security", "cert", "admin", "--out"},
                                                            {"get", "k", "--security-dir"},
                                                            {"get", "k", "--cacert"},
                                                            {"get", "k", "--token-file"},
                                                            {"get", "k", "--cert"},
                                                            {"get", "k", "--key"}};
const std::vector<std::vector<const char*>> kBeforeAPathOrStream = {
    {"txn"},
    {"import"},
    {"export", "--file"},
    {"security", "revoke"},
    {"group", "set", "7", "--client-ca"}};

CommandLine parse_with(std::vector<const char*> words, const char* path) {
  words.push_back(path);
  return parse(words);
}

TEST(CommandLine, Url_IsNoPath_UnlessItIsMarkedAsRelative) {
  for (const auto* lines : {&kBeforeAPath, &kBeforeAPathOrStream}) {
    for (const auto& words : *lines) {
      const CommandLine refused = parse_with(words, "s3://bucket/x");
      EXPECT_EQ(refused.exit, Exit::kUsage) << words.back();
      EXPECT_NE(refused.text.find("is a URL"), std::string::npos) << refused.text;
      EXPECT_NE(parse_with(words, "./s3://bucket/x").command, nullptr) << words.back();
    }
  }
  EXPECT_NE(parse({"put", "s3://key", "s3://value"}).command, nullptr);
}

TEST(CommandLine, Dash_IsOnlyAcceptedForAStandardStream) {
  for (const auto& words : kBeforeAPath) {
    EXPECT_NE(parse_with(words, "-").text.find("./-"), std::string::npos) << words.back();
    EXPECT_NE(parse_with(words, "./-").command, nullptr) << words.back();
  }
  for (const auto& words : kBeforeAPathOrStream) {
    EXPECT_NE(parse_with(words, "-").command, nullptr) << words.back();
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

TEST(CommandLine, Size_IsConvertedToBytes) {
  const auto quota = [](const char* size) -> std::string {
    return parse({"group", "set", "7", "--quota-bytes", size}).arguments.text("quota-bytes");
  };
  EXPECT_EQ(quota("8GiB"), "8589934592");
  EXPECT_EQ(quota("500 mb"), "500000000");
  EXPECT_EQ(quota("0"), "0");
  EXPECT_EQ(quota("18446744073709551615"), "18446744073709551615");
  EXPECT_EQ(parse({"bench", "put", "--value-bytes=4KiB"}).arguments.text("value-bytes"), "4096");
}

TEST(CommandLine, Duration_IsConvertedToSeconds) {
  EXPECT_EQ(parse({"put", "k", "v", "--ttl", "7d"}).arguments.text("ttl"), "604800");
  EXPECT_EQ(parse({"get", "k", "--timeout", "1m30s"}).arguments.text("timeout"), "90");
  EXPECT_NE(parse({"put", "k", "v", "--ttl", "1w"}).text.find("m, h or d"), std::string::npos);
}

TEST(CommandLine, InvalidSize_IsUsage) {
  for (const char* size : {"GiB", "8G", "1.5GiB", "-1", "16777216TiB", "18446744073709551616"}) {
    const CommandLine line = parse({"group", "set", "7", "--quota-bytes", size});
    EXPECT_EQ(line.exit, Exit::kUsage) << size;
    EXPECT_NE(line.text.find("--quota-bytes cannot be"), std::string::npos) << line.text;
  }
}

TEST(CommandLine, Help_IsNoError) {
  const CommandLine line = parse({"--help"});
  EXPECT_EQ(line.command, nullptr);
  EXPECT_EQ(line.exit, Exit::kOk);
  EXPECT_NE(line.text.find("watch"), std::string::npos);
}

TEST(CommandLine, HelpAndVersion_HaveBothSpellings) {
  EXPECT_EQ(parse({"help"}).exit, Exit::kOk);
  EXPECT_EQ(parse({"help"}).text, parse({"--help"}).text);
  EXPECT_NE(parse({"help", "scan"}).text.find("--keys-only"), std::string::npos);
  ASSERT_NE(parse({"version"}).command, nullptr);
  EXPECT_EQ(parse({"--version"}).command, parse({"version"}).command);
}

TEST(CommandLine, Typo_GetsASuggestion) {
  const std::pair<std::vector<const char*>, const char*> cases[] = {
      {{"gte", "a"}, R"(did you mean "get"?)"},
      {{"-g", "1", "delete", "a"}, R"(did you mean "del"?)"},
      {{"snapshot", "save", "monday.db"}, R"(did you mean "backup save"?)"},
      {{"backup", "undo"}, R"(did you mean "rollback"?)"},
      {{"member", "lst"}, R"(did you mean "list"?)"},
      {{"scan", "--keysonly"}, R"(did you mean "--keys-only"?)"},
      {{"--endpoint", "a", "health"}, R"(did you mean "--endpoints"?)"},
      {{"get", "a", "--timeout", "1500ms"}, "whole seconds"},
  };
  for (const auto& [words, message] : cases) {
    const CommandLine line = parse(words);
    EXPECT_EQ(line.exit, Exit::kUsage) << message;
    EXPECT_NE(line.text.find(message), std::string::npos) << line.text;
  }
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
