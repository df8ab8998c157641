// The bytes of steps and of their rows, as docs/formats/kv.md gives them. Logs and state
// directories hold them, so they never change.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "kv/range_descriptor.h"
#include "kv/txn/step.h"
#include "kv/txn/txn_rows.h"

namespace multiraft::kv {
namespace {

using namespace std::string_literals;

std::string le32(uint8_t value) { return static_cast<char>(value) + std::string(3, '\0'); }
std::string le64(uint8_t value) { return le32(value) + le32(0); }
std::string sized(const std::string& bytes) {
  return le32(static_cast<uint8_t>(bytes.size())) + bytes;
}

/// Has every member set, so that a kind which writes one too many is noticed.
Step step_of(Step::Kind kind) {
  Step step;
  step.kind = kind;
  step.id = {"h", Revision(2)};
  step.coordinator = {NodeId(3), 4};
  step.waits = true;
  step.age_ms = 5;
  step.part.then = {{Operation::Kind::kPut, "k", "v", 60}};
  step.decision = {true, {{"a", "c", Revision(6)}}};
  return step;
}

void expect_step_bytes(const Step& step, const std::string& bytes) {
  EXPECT_EQ(encode_step(step).view(), bytes);
  const std::optional<Step> decoded = decode_step(bytes);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(encode_step(*decoded).view(), bytes);
}

TEST(TxnFormats, Steps_HaveTheDocumentedBytes) {
  const std::string id = sized("h") + le64(2);
  const std::string coordinator = le64(3) + le64(4);
  const std::string part(with_time(encode_transaction(step_of({}).part), WallTime(1)).view());
  const std::string locks = id + coordinator + "\x01" + le32(5) + sized(part);
  const std::string decision = sized("\x01" + sized("a") + sized("c") + le64(6));
  // Version, kind, flags, size of the token, step.
  expect_step_bytes(step_of(Step::Kind::kBegin), "\x01\x20\x01\0\x01"s + locks);
  expect_step_bytes(step_of(Step::Kind::kLock), "\x01\x20\x01\0\x02"s + locks);
  expect_step_bytes(step_of(Step::Kind::kCommit), "\x01\x20\0\0\x03"s + id + decision);
  expect_step_bytes(step_of(Step::Kind::kAbort), "\x01\x20\0\0\x04"s + id);
  expect_step_bytes(step_of(Step::Kind::kFinish), "\x01\x20\0\0\x05"s + id + decision);
  expect_step_bytes(step_of(Step::Kind::kForget), "\x01\x20\0\0\x06"s + id);
  expect_step_bytes(step_of(Step::Kind::kCut), "\x01\x20\0\0\x07"s + id + coordinator);
  expect_step_bytes(step_of(Step::Kind::kUncut), "\x01\x20\0\0\x08"s + id);
}

TEST(TxnFormats, CommitWithAToken_HasTheDocumentedBytes) {
  const std::string answer = "\x02" + le64(9);
  Step step = step_of(Step::Kind::kCommit);
  step.decision = {false, {{"a", key_after("a"), Revision(6)}}};
  step.token = "t";
  step.fingerprint = 7;
  step.answer = answer;
  const std::string decision = sized("\0"s + sized("a") + sized("") + le64(6));
  const std::string bytes =
      "\x01\x20\x01\x01\x03t" + sized("h") + le64(2) + decision + le64(7) + sized(answer);
  expect_step_bytes(step, bytes);
  const std::string in_the_log = bytes + le64(8);
  const std::optional<Step> decoded = decode_step(in_the_log);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->time, WallTime(8));
}

TEST(TxnFormats, CountsAndTickets_HaveTheDocumentedBytes) {
  Step step = step_of(Step::Kind::kDecide);
  step.part = {{count_compare("r", "s", 3)}, {{Operation::Kind::kPut, "k", "v", 0, 0, true}}, {}};
  const std::string part =
      "\1\x24\0\0\1\0\1\0\0\0\5\1\0r\1\0s"s + le32(3) + "\5\1\0k"s + le32(0) + sized("v");
  EXPECT_EQ(encode_transaction(step.part).view(), part);
  EXPECT_EQ(version_needed(part), 5U);

  step.id = {"h", Revision(TxnId::kTicketBit | 2), 9};
  step.token = "t";
  step.fingerprint = 7;
  step.stamp = Stamp{WallTime(8)};
  step.places = "T";
  const std::string id = sized("h") + "\2\0\0\0\0\0\0\x80"s + le64(9);
  expect_step_bytes(step, "\2\x25\1\1\x09t" + id + le64(3) + le64(4) + sized(part) + sized("T") +
                              sized("\1" + sized("a") + sized("c") + le64(6)) + le64(7) +
                              sized("") + le64(8) + le64(0) + '\0');
  step.places = "Tt";
  EXPECT_FALSE(decode_step(encode_step(step)));
  expect_step_bytes({.kind = Step::Kind::kForget, .id = step.id, .more_ids = {{"i", Revision(1)}}},
                    "\1\x25\0\0\6"s + id + sized("i") + le64(1));

  EXPECT_EQ(record_row_key(step.id), "h\0\0R\x80\0\0\0\0\0\0\2\0\0\0\0\0\0\0\x09"s);
  EXPECT_EQ(span_row_key("k"), "k\0\0S"s);
  const auto holder = std::make_shared<Holder>(Holder{step.id, step.coordinator, WallTime(5)});
  EXPECT_EQ(encode_span_row({holder, {}, "m"}), id + le64(3) + le64(4) + le64(5) + sized("m"));
  std::string descriptor;
  encode_descriptor({.ticket_floor = 2}, descriptor);
  EXPECT_EQ(descriptor, "\x81" + le64(2) + std::string(21, '\0'));
}

TEST(TxnFormats, SharedLocks_HaveTheDocumentedBytes) {
  const Transaction add{
      {}, {{.kind = Operation::Kind::kAdd, .key = "k", .by = 2, .hides_sum = true}}, {}};
  const std::string part = "\1\x2c\0\0\0\0\1\0\0\0\6\1\0k"s + le32(0) + le64(2);
  EXPECT_EQ(encode_transaction(add).view(), part);
  EXPECT_EQ(version_needed(part), 6U);
  const std::string id = sized("h") + le64(2);
  expect_step_bytes({.kind = Step::Kind::kLock,
                     .id = {"h", Revision(2)},
                     .part = add,
                     .shares = true,
                     .fails_early = true},
                    "\1\x2d\1\0\2"s + id + le64(0) + le64(0) + '\0' + le32(0) + sized(part) + '\1');
  expect_step_bytes({.kind = Step::Kind::kReject,
                     .id = {"h", Revision(2)},
                     .token = "t",
                     .fingerprint = 7,
                     .stamp = Stamp{WallTime(8)}},
                    "\2\x2d\1\1\x0at"s + id + le64(7) + sized("") + le64(8) + le64(0) + '\0');
  EXPECT_EQ(lock_row_key("k", LockMode::kAdd, Revision(2)), "k\0\0M\0\0\0\0\0\0\0\2"s);
  EXPECT_EQ(span_row_key("k", LockMode::kRead, Revision(2)), "k\0\0T\0\0\0\0\0\0\0\2"s);
}

TEST(TxnFormats, Rows_HaveTheDocumentedBytes) {
  const Holder holder{{"h", Revision(2)}, {NodeId(3), 4}, WallTime(5)};
  const std::string held = sized("h") + le64(2) + le64(3) + le64(4) + le64(5);

  EXPECT_EQ(lock_row_key("k"), "k\0\0L"s);
  const LockRow lock{holder,
                     {Effect{Effect::Kind::kPut, WallTime(6), "v"},
                      Effect{Effect::Kind::kDelete, WallTime(7), ""}}};
  const std::string locked = held + "\x01" + le64(6) + sized("v") + "\x02" + le64(7) + sized("");
  EXPECT_EQ(encode_lock_row(lock), locked);
  EXPECT_EQ(encode_lock_row(decode_lock_row(locked).value_or(LockRow())), locked);

  EXPECT_EQ(record_row_key(holder.id), "h\0\0R\0\0\0\0\0\0\0\x02"s);
  EXPECT_EQ(encode_record_row({holder}), held);
  const std::string committed = held + "\x01" + sized("a") + sized("c") + le64(6);
  EXPECT_EQ(encode_record_row({holder, Decision{true, {{"a", "c", Revision(6)}}}}), committed);
  for (const std::string& row : {held, committed}) {
    EXPECT_EQ(encode_record_row(decode_record_row(row).value_or(RecordRow())), row);
  }

  EXPECT_EQ(fence_row_key("k"), "k\0\0F"s);
  EXPECT_EQ(encode_fence_row(8), le64(8));
}

}  // namespace
}  // namespace multiraft::kv
