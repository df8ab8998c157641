#include "placement/rule.h"

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "base/field_codec.h"

namespace multiraft::placement {
namespace {

Rule rule(std::string id, uint32_t priority = 0, std::string start = "", std::string end = "") {
  Rule rule;
  rule.id = std::move(id);
  rule.priority = priority;
  rule.start = std::move(start);
  rule.end = std::move(end);
  return rule;
}

Constraint constraint(std::string_view text) { return Constraint::parse(text).value(); }

TEST(Labels, Text_BecomesLabelsAndTextAgain) {
  const Labels labels = Labels::parse("zone=a,disk=ssd").value();
  EXPECT_EQ(labels.value("zone"), "a");
  EXPECT_EQ(labels.value("disk"), "ssd");
  EXPECT_EQ(labels.value("rack"), "");
  EXPECT_EQ(labels.to_string(), "disk=ssd,zone=a");
  EXPECT_EQ(Labels::parse("").value(), Labels());
}

TEST(Labels, MalformedText_IsRefused) {
  for (const char* text : {"zone", "=a", "zone=", "zone=a,,rack=1", "zone=a,zone=b"}) {
    EXPECT_EQ(Labels::parse(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST(Constraint, NodeWithoutTheLabel_MeetsOnlyAnExclusion) {
  const Labels ssd = Labels::parse("disk=ssd").value();
  const Labels hdd = Labels::parse("disk=hdd").value();
  EXPECT_TRUE(constraint("disk=ssd").admits(ssd));
  EXPECT_FALSE(constraint("disk=ssd").admits(hdd));
  EXPECT_FALSE(constraint("disk=ssd").admits(Labels()));
  EXPECT_TRUE(constraint("disk!=hdd").admits(ssd));
  EXPECT_FALSE(constraint("disk!=hdd").admits(hdd));
  EXPECT_TRUE(constraint("disk!=hdd").admits(Labels()));
  EXPECT_EQ(constraint("disk!=hdd").to_string(), "disk!=hdd");
  for (const char* text : {"disk", "=ssd", "!=ssd", "disk=", "disk!=", "a=b,c=d"}) {
    EXPECT_FALSE(Constraint::parse(text)) << text;
  }
}

TEST(Rule, EveryFault_HasASentence) {
  EXPECT_TRUE(validate(default_rule()));
  const auto message = [](auto change) {
    Rule r = rule("r");
    r.spread = {"zone", "rack"};
    EXPECT_TRUE(validate(r));
    change(r);
    const Status status = validate(r);
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    return status.message();
  };
  EXPECT_EQ(message([](Rule& r) { r.id = "a b"; }),
            "the id of a rule must have 1 to 64 letters, digits, \"-\", \"_\" and \".\"");
  EXPECT_EQ(message([](Rule& r) { r.start = r.end = "k"; }),
            "rule \"r\": end must be greater than start");
  EXPECT_EQ(message([](Rule& r) { r.voters = 0; }), "rule \"r\": at least one voter is needed");
  EXPECT_EQ(message([](Rule& r) { r.learners = 62; }), "rule \"r\": more than 64 replicas");
  EXPECT_EQ(message([](Rule& r) { r.learners = UINT32_MAX; }), "rule \"r\": more than 64 replicas");
  EXPECT_EQ(message([](Rule& r) { r.isolation = "host"; }),
            "rule \"r\": isolation \"host\" is not one of the labels in spread");
  EXPECT_EQ(message([](Rule& r) {
              r.spread = {"zone", "zone"};
            }),
            "rule \"r\": spread has \"zone\" twice");
  EXPECT_EQ(message([](Rule& r) {
              r.constraints = {{"disk", "", false}};
            }),
            "rule \"r\": constraints: \"disk=\" is neither LABEL=VALUE nor LABEL!=VALUE");
  EXPECT_EQ(message([](Rule& r) { r.depth = 1; }),
            "rule \"r\": delimiter and depth must be given together");
  EXPECT_EQ(message([](Rule& r) { r.id = kDefaultRule, r.start = "a"; }),
            "rule \"default\": it is for all keys, and has neither start nor end");
}

TEST(Rule, Bytes_HoldAllFields) {
  Rule written = rule("fast", 7, "a", "b");
  written.voters = 5;
  written.learners = 1;
  written.constraints = {constraint("disk=ssd"), constraint("zone!=c")};
  written.spread = {"zone", "rack"};
  written.isolation = "zone";
  written.leaders = {constraint("zone=a")};
  written.delimiter = "/";
  written.depth = 2;
  std::string bytes;
  ByteWriter writer(bytes);
  FieldEncoder encoder(writer);
  fields(encoder, std::as_const(written));
  ByteReader reader(bytes);
  FieldDecoder decoder(reader);
  Rule read;
  fields(decoder, read);
  EXPECT_TRUE(reader.complete());
  EXPECT_EQ(read, written);

  std::string empty;
  ByteWriter smallest(empty);
  FieldEncoder small_encoder(smallest);
  const Rule nothing;
  fields(small_encoder, nothing);
  EXPECT_EQ(empty.size(), Rule::kEncodedBytesMin);
}

TEST(RuleSet, WithoutRules_GivesThreeVoters) {
  const RuleSet rules;
  EXPECT_EQ(rules.governing("", ""), default_rule());
  EXPECT_EQ(rules.border_within("", ""), "");
}

TEST(RuleSet, HigherPriority_Governs_ThenTheMoreSpecific) {
  const RuleSet rules({rule("wide", 1, "a", "z"), rule("narrow", 1, "c", "f"),
                       rule("shorter", 1, "c", "e"), rule("strong", 2, "d", "e")});
  EXPECT_EQ(rules.governing("b", "c").id, "wide");
  EXPECT_EQ(rules.governing("c", "d").id, "shorter");
  EXPECT_EQ(rules.governing("e", "f").id, "narrow");
  EXPECT_EQ(rules.governing("d", "da").id, "strong");
  EXPECT_EQ(rules.governing("z", "").id, "default");
  EXPECT_EQ(rules.governing("", "").id, "default");
}

TEST(RuleSet, RangeUnderSeveralRules_HasABorder) {
  const RuleSet rules({rule("low", 0, "c", "x"), rule("high", 1, "m", "p")});
  EXPECT_EQ(rules.border_within("", ""), "c");
  EXPECT_EQ(rules.border_within("c", ""), "m");  // The border at x still follows.
  EXPECT_EQ(rules.border_within("c", "x"), "m");
  EXPECT_EQ(rules.border_within("n", ""), "p");
  EXPECT_EQ(rules.border_within("p", ""), "x");
  EXPECT_EQ(rules.border_within("m", "p"), "");
  // Borders of a weaker rule do not matter inside a stronger one.
  const RuleSet nested({rule("strong", 2, "a", "k"), rule("weak", 1, "c", "e")});
  EXPECT_EQ(nested.border_within("a", "k"), "");
}

TEST(Constraint, WithTwoEqualsSigns_IsRefused) { EXPECT_FALSE(Constraint::parse("disk==ssd")); }

}  // namespace
}  // namespace multiraft::placement
