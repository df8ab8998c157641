#include "kv/command.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <string>
#include <vector>

#include "base/range_groups.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

ResultCode decode(std::string_view payload) {
  CommandView view;
  return decode_command(payload, view);
}

TEST(Command, Put_Encoded_GoldenBytes) {
  EXPECT_EQ(encode_put("key", std::string_view("v\0w", 3)).view(),
            std::string_view("\x01\x01\x03\x00keyv\0w", 10));
  EXPECT_EQ(encode_put("k", "").view(), std::string_view("\x01\x01\x01\x00k", 5));
}

TEST(Command, Delete_Encoded_GoldenBytes) {
  EXPECT_EQ(encode_delete("key").view(), std::string_view("\x01\x02\x03\x00key", 7));
}

/// Bytes with zeros in them.
template <size_t N>
std::string bytes(const char (&text)[N]) {
  return std::string(text, N - 1);
}

TEST(Command, WithOptions_Encoded_GoldenBytes) {
  const WriteOptions options{{Condition::Kind::kRevision, Revision(0x0102)}, 60, "t"};
  const std::string put = bytes(
      "\x01\x03\x01\x01"                       // Version, kind, flags, bytes of the token.
      "\x03\x03\0"                             // Condition, bytes of the key.
      "\x3c\0\0\0\x02\x01\0\0\0\0\0\0tkeyv");  // Seconds, revision, token, key, value.
  EXPECT_EQ(encode_put("key", "v", options).view(), put);
  EXPECT_EQ(with_time(put, WallTime(5)).view(), put + bytes("\x05\0\0\0\0\0\0\0"));
  EXPECT_EQ(encode_delete("key", {{Condition::Kind::kExists}}).view(),
            bytes("\x01\x04\0\0\x01\x03\0\0\0\0\0\0\0\0\0\0\0\0\0key"));
}

TEST(Command, DeleteRange_Encoded_GoldenBytes) {
  EXPECT_EQ(encode_delete_range("a", "bc").view(), bytes("\x01\x05\0\0\x01\0\x02\0abc"));
  EXPECT_EQ(encode_delete_range("", "", "t").view(), bytes("\x01\x05\x01\x01\0\0\0\0t"));
}

TEST(Command, Transaction_Encoded_GoldenBytes) {
  Transaction transaction;
  transaction.compares = {{Compare::Kind::kRevision, "a", Revision(7)},
                          {Compare::Kind::kValue, "b", {}, "x"}};
  transaction.then = {{Operation::Kind::kPut, "a", "12", 3}, {Operation::Kind::kDelete, "b"}};
  transaction.otherwise = {{Operation::Kind::kGet, "c"}};
  EXPECT_EQ(encode_transaction(transaction).view(), bytes("\x01\x06\x01\0\x02\0\x02\0\x01\0"
                                                          "\x03\x01\0a\x07\0\0\0\0\0\0\0"
                                                          "\x04\x01\0b\x01\0\0\0x"
                                                          "\x01\x01\0a\x03\0\0\0\x02\0\0\0"
                                                          "12"
                                                          "\x02\x01\0b"
                                                          "\x03\x01\0c"));
}

TEST(Command, ExpireAndCheckpoint_Encoded_GoldenBytes) {
  EXPECT_EQ(encode_expire({{WallTime(9), "key"}}).view(),
            bytes("\x01\x07\x01\0\x01\0\0\0\x09\0\0\0\0\0\0\0\x03\0key"));
  EXPECT_EQ(encode_checkpoint().view(), bytes("\x01\x08\0\0"));
  EXPECT_EQ(encode_report({LogIndex(7), NodeId(2), 9}).view(),
            bytes("\x01\x09\0\0\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0"));
}

RC_GTEST_PROP(Command, WithOptions_RoundTrip_IsTheSame,
              (std::string key, std::string value, std::string token, uint64_t revision)) {
  RC_PRE(!key.empty() && token.size() <= limits::kIdempotencyKeyBytesMax);
  WriteOptions options;
  options.condition.kind = *rc::gen::element(Condition::Kind::kNone, Condition::Kind::kExists,
                                             Condition::Kind::kAbsent, Condition::Kind::kRevision);
  if (options.condition.kind == Condition::Kind::kRevision) {
    options.condition.revision = Revision(revision);
  }
  options.token = token;
  options.ttl_seconds = *rc::gen::inRange<uint32_t>(0, 3);
  const SharedBytes put = encode_put(key, value, options);
  const WallTime now(17);
  const SharedBytes entry = takes_time(put.view()) ? with_time(put.view(), now) : put;
  CommandView view;
  RC_ASSERT(decode_command(entry, view) == ResultCode::kApplied);
  RC_ASSERT(view.kind == CommandKind::kPut && view.key == key && view.value == value);
  RC_ASSERT(view.options == options);
  RC_ASSERT(view.time == (options.ttl_seconds > 0 || !token.empty() ? now : WallTime()));
}

/// What is stored for a key that was written at this revision.
std::string stored_at(uint64_t revision, std::string_view value = {}) {
  return std::string(ValueHead(Revision(revision)).view()).append(value);
}

/// One encoded entry for each kind of command.
std::vector<std::string> one_of_each() {
  Transaction transaction;
  transaction.compares = {{Compare::Kind::kExists, "a"}, {Compare::Kind::kValue, "b", {}, "x"}};
  transaction.then = {{Operation::Kind::kPut, "a", "12", 3}, {Operation::Kind::kDelete, "b"}};
  transaction.otherwise = {{Operation::Kind::kGet, "c"}};
  transaction.token = "token";
  std::vector<std::string> entries;
  for (const SharedBytes& command :
       {encode_put("key", "", {{}, 60, "token"}),
        encode_delete("key", {{Condition::Kind::kExists}}), encode_delete_range("a", "b", "token"),
        encode_transaction(transaction), encode_expire({{WallTime(9), "key"}}), encode_checkpoint(),
        encode_report({LogIndex(7), NodeId(2), 9}), encode_claim("a", "b"),
        encode_split({1, "k", {kFirstRangeGroup, {ReplicaId(1)}, {}}}),
        encode_load({Revision(9), {{"key", stored_at(9)}}})}) {
    const bool timed = takes_time(command.view());
    entries.emplace_back(timed ? with_time(command.view(), WallTime(3)).view() : command.view());
  }
  return entries;
}

TEST(Command, AnyKind_CutOffOrLonger_IsBad) {
  for (const std::string& entry : one_of_each()) {
    ASSERT_EQ(decode(entry), ResultCode::kApplied) << int{entry[1]};
    for (size_t n = 0; n < entry.size(); ++n) {
      EXPECT_NE(decode(entry.substr(0, n)), ResultCode::kApplied) << int{entry[1]} << " at " << n;
    }
    // The value of a put extends to the end, so additional bytes belong to it.
    if (entry[1] == 3) continue;
    EXPECT_NE(decode(entry + "x"), ResultCode::kApplied) << int{entry[1]};
  }
}

// Only the leader sets the time. Without it, replicas could not agree when a key expires.
TEST(Command, TakesTime_ProposedWithoutIt_IsBad) {
  const SharedBytes put = encode_put("k", "", {{}, 60, ""});
  EXPECT_TRUE(takes_time(put.view()));
  EXPECT_EQ(decode(put.view()), ResultCode::kBadCommand);
  EXPECT_FALSE(takes_time(encode_put("k", "").view()));
  EXPECT_FALSE(takes_time(encode_put("k", "", {{Condition::Kind::kAbsent}}).view()));
}

TEST(Command, Transaction_BeyondItsLimits_IsRefused) {
  Transaction transaction;
  const std::string large(limits::kValueBytesMax, 'v');
  const std::string small(limits::kTransactionBytesMax - 2, 'v');
  transaction.then = {{Operation::Kind::kPut, "a", large}, {Operation::Kind::kPut, "b", small}};
  EXPECT_TRUE(check_limits(transaction)) << "one large value, and 4 MiB besides";
  EXPECT_LE(encode_transaction(transaction).size(), limits::kProposalBytesMax);
  transaction.then.push_back({Operation::Kind::kGet, "c"});
  EXPECT_FALSE(check_limits(transaction));
  transaction.then.assign(limits::kTransactionItemsMax, {Operation::Kind::kGet, "c"});
  EXPECT_TRUE(check_limits(transaction));
  transaction.compares = {{Compare::Kind::kExists, "a"}};
  EXPECT_FALSE(check_limits(transaction));
}

TEST(Command, Grows_WhatPutsSomething) {
  Transaction transaction;
  transaction.then = {{Operation::Kind::kDelete, "a"}};
  EXPECT_FALSE(grows(encode_transaction(transaction).view()));
  transaction.otherwise = {{Operation::Kind::kPut, "a", ""}};
  EXPECT_TRUE(grows(encode_transaction(transaction).view()));
  EXPECT_TRUE(grows(encode_put("a", "").view()));
  EXPECT_TRUE(grows(encode_put("a", "", {{}, 60, ""}).view()));
  EXPECT_FALSE(grows(encode_delete("a").view()));
  EXPECT_FALSE(grows(encode_delete_range("a", "b").view()));
  EXPECT_FALSE(grows(encode_expire({}).view()));
}

RC_GTEST_PROP(Command, PutAndDelete_RoundTrip_SameKeyAndValue,
              (std::string key, std::string value)) {
  RC_PRE(!key.empty());
  CommandView view;
  const SharedBytes put = encode_put(key, value);
  RC_ASSERT(decode_command(put, view) == ResultCode::kApplied);
  RC_ASSERT(view.kind == CommandKind::kPut);
  RC_ASSERT(view.key == key);
  RC_ASSERT(view.value == value);
  const SharedBytes del = encode_delete(key);
  RC_ASSERT(decode_command(del, view) == ResultCode::kApplied);
  RC_ASSERT(view.kind == CommandKind::kDelete);
  RC_ASSERT(view.key == key);
  RC_ASSERT(view.value.empty());
}

TEST(Command, Truncated_AnywhereInHeaderOrKey_IsBad) {
  const std::string put(encode_put("key", "").view());
  for (size_t n = 0; n < put.size(); ++n) {
    EXPECT_EQ(decode(std::string_view(put).substr(0, n)), ResultCode::kBadCommand) << n;
  }
}

TEST(Command, Delete_BytesAfterKey_IsBad) {
  EXPECT_EQ(decode(std::string(encode_delete("key").view()) + "x"), ResultCode::kBadCommand);
}

TEST(Command, EmptyKey_Decoded_IsBad) {
  EXPECT_EQ(decode(std::string_view("\x01\x01\x00\x00v", 5)), ResultCode::kBadCommand);
}

TEST(Command, OtherVersionOrKind_Decoded_IsUnknown) {
  std::string put(encode_put("key", "v").view());
  put[0] = 2;
  EXPECT_EQ(decode(put), ResultCode::kUnknownCommand);
  put[0] = 1;
  for (int kind : {0, 17, 200}) {
    put[1] = static_cast<char>(kind);
    EXPECT_EQ(decode(put), ResultCode::kUnknownCommand) << kind;
  }
}

TEST(Command, OtherVersionOrKind_Checked_NeedsANewerProgram) {
  std::string put(encode_put("key", "v").view());
  EXPECT_TRUE(check_known(put));
  EXPECT_TRUE(check_known(encode_delete("key").view()));
  put[1] = 17;
  EXPECT_EQ(check_known(put).code(), StatusCode::kUnsupported);
  put[1] = 1;
  put[0] = 2;
  EXPECT_EQ(check_known(put).code(), StatusCode::kUnsupported);
  // Malformed commands are malformed for every version of the program.
  for (const std::string_view payload : {"", "\x02", "\x01\x01"}) EXPECT_TRUE(check_known(payload));
}

TEST(Command, KeyOrValueAtLimit_IsTaken_BeyondIsTooLarge) {
  const std::string key(limits::kKeyBytesMax, 'k');
  const std::string value(limits::kValueBytesMax, 'v');
  std::string payload(encode_put(key, value).view());
  EXPECT_EQ(decode(payload), ResultCode::kApplied);
  EXPECT_EQ(decode(payload + "v"), ResultCode::kTooLarge);
  const auto size = static_cast<uint16_t>(limits::kKeyBytesMax + 1);
  payload[2] = static_cast<char>(size & 0xff);
  payload[3] = static_cast<char>(size >> 8);
  EXPECT_EQ(decode(payload), ResultCode::kTooLarge);
}

TEST(Command, ClaimAndSplit_Encoded_GoldenBytes) {
  EXPECT_EQ(encode_claim("a", "bc").view(), bytes("\x01\x0a\0\0\x01\0\x02\0"
                                                  "abc"));
  const SplitRange split{7, "m", {kFirstRangeGroup, {ReplicaId(1), ReplicaId(2)}, {ReplicaId(3)}}};
  EXPECT_EQ(encode_split(split).view(),
            bytes("\x01\x0b\0\0\x07\0\0\0\0\0\0\0"        // Version of the range.
                  "\0\0\0\0\0\0\0\x40\x02\0\x01\0\x01\0"  // Child, members, bytes of the key.
                  "\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0m"));
  CommandView view;
  const SharedBytes encoded = encode_split(split);
  ASSERT_EQ(decode_command(encoded, view), ResultCode::kApplied);
  EXPECT_EQ(view.split, split);
  for (const SharedBytes& command : {encode_claim("", ""), encode_split(split)}) {
    EXPECT_EQ(version_needed(command.view()), 2u);
    EXPECT_FALSE(grows(command.view()));
  }
  EXPECT_EQ(version_needed(encode_put("a", "").view()), 1u);
}

TEST(Command, Load_Encoded_GoldenBytes) {
  const std::string stored = stored_at(6, "v");
  const Load load{Revision(7), {{"k", stored}}};
  EXPECT_EQ(encode_load(load).view(), bytes("\x01\x0c\0\0\x07\0\0\0\0\0\0\0"  // Floor.
                                            "\x01\0\x01\0\x09\0\0\0"          // Rows, sizes.
                                            "k\x06\0\0\0\0\0\0\0v"));
  CommandView view;
  const SharedBytes encoded = encode_load(load);
  ASSERT_EQ(decode_command(encoded, view), ResultCode::kApplied);
  EXPECT_EQ(view.load, load);
  EXPECT_EQ(version_needed(encode_load(load).view()), 2u);
  EXPECT_TRUE(grows(encode_load(load).view()));
  EXPECT_EQ(count_named_keys(encoded.view()), load.rows.size());
}

TEST(Command, LoadOfARevisionBeyondItsFloor_IsBad) {
  EXPECT_EQ(decode(encode_load({Revision(7), {{"k", stored_at(7)}}}).view()), ResultCode::kApplied);
  EXPECT_EQ(decode(encode_load({Revision(7), {{"k", stored_at(8)}}}).view()),
            ResultCode::kBadCommand);
  EXPECT_EQ(decode(encode_load({Revision(7), {{"k", stored_at(0)}}}).view()),
            ResultCode::kBadCommand);
  EXPECT_EQ(decode(encode_load({Revision(7), {{"k", "short"}}}).view()), ResultCode::kBadCommand);
}

TEST(Command, SplitWithoutMembersOrAmongExplicitGroups_IsBad) {
  const SplitRange split{7, "m", {kFirstRangeGroup, {ReplicaId(1), ReplicaId(2)}, {}}};
  const std::string good(encode_split(split).view());
  std::string explicit_child = good;
  explicit_child[19] = 0;
  std::string same_member_twice = good;
  same_member_twice[34] = 1;
  std::string no_member = good;
  no_member[20] = 0;
  EXPECT_EQ(decode(good), ResultCode::kApplied);
  EXPECT_EQ(decode(explicit_child), ResultCode::kBadCommand);
  EXPECT_EQ(decode(same_member_twice), ResultCode::kBadCommand);
  EXPECT_EQ(decode(no_member), ResultCode::kBadCommand);
}

TEST(Command, ResultCodes_Named) {
  EXPECT_EQ(result_code_name(0), "APPLIED");
  EXPECT_EQ(result_code_name(6), "OTHER_REQUEST");
  EXPECT_EQ(result_code_name(99), "UNKNOWN_CODE");
}

}  // namespace
}  // namespace multiraft::kv
