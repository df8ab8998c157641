#include "library/contested_keys.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::library {
namespace {

using Kind = kv::Operation::Kind;

env::MonotonicTime at(int64_t ns) { return env::MonotonicTime() + ns; }

bool is_marked(ContestedKeys& keys, const kv::Operation& operation, int64_t now_ns) {
  kv::Transaction transaction;
  transaction.then.push_back(operation);
  keys.mark(transaction, at(now_ns));
  return transaction.then.front().is_contested;
}

TEST(ContestedKeysTest, Mark_ChangesOnlyWritesOfRememberedKeys) {
  ContestedKeys keys;
  keys.remember("hot", at(0));
  for (const Kind kind : {Kind::kPut, Kind::kDelete, Kind::kAdd}) {
    EXPECT_TRUE(is_marked(keys, {kind, "hot"}, 0));
    EXPECT_FALSE(is_marked(keys, {kind, "cold"}, 0));
  }
  EXPECT_FALSE(is_marked(keys, {Kind::kGet, "hot"}, 0));
  EXPECT_FALSE(is_marked(keys, {Kind::kAppend, "hot"}, 0));
}

TEST(ContestedKeysTest, Key_IsForgottenAMinuteAfterItsLastUse) {
  ContestedKeys keys;
  keys.remember("hot", at(0));
  keys.remember("hot", at(10 * env::kSecond));
  EXPECT_TRUE(is_marked(keys, {Kind::kPut, "hot"}, 69 * env::kSecond));
  EXPECT_TRUE(is_marked(keys, {Kind::kPut, "hot"}, 128 * env::kSecond));
  EXPECT_FALSE(is_marked(keys, {Kind::kPut, "hot"}, 188 * env::kSecond));
}

TEST(ContestedKeysTest, KeysOfATransaction_CanBeForgotten) {
  ContestedKeys keys;
  for (const char* key : {"former", "other"}) keys.remember(key, at(0));
  keys.forget_keys_of({{}, {{Kind::kPut, "former"}}, {}});
  EXPECT_FALSE(is_marked(keys, {Kind::kPut, "former"}, 0));
  EXPECT_TRUE(is_marked(keys, {Kind::kPut, "other"}, 0));
}

TEST(ContestedKeysTest, Limit_DropsTheKeyThatWasReportedLongestAgo) {
  ContestedKeys keys;
  for (int i = 0; i < 64; ++i) keys.remember(std::to_string(i), at(i));
  keys.remember("0", at(64));
  keys.remember("new", at(65));
  EXPECT_FALSE(is_marked(keys, {Kind::kPut, "1"}, 66));
  for (const char* key : {"0", "2", "new"}) EXPECT_TRUE(is_marked(keys, {Kind::kPut, key}, 66));
}

}  // namespace
}  // namespace multiraft::library
