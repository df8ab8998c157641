// The seeds of commands for keys, and of the requests that carry them between nodes.

#include <memory>
#include <string>

#include "base/range_groups.h"
#include "etcd/mvcc/command.h"
#include "fuzz/seeds.h"
#include "keyspace/range_codec.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "kv/range_merge.h"
#include "kv/stored_value.h"
#include "kv/txn/step.h"

namespace multiraft::fuzz {

void kv_command_seeds() {
  const kv::WallTime now(5);
  const auto command = [&](const char* name, const SharedBytes& bytes) {
    put("kv/corpus/command", name,
        kv::takes_time(bytes) ? kv::with_time(bytes, now).view() : bytes.view());
    if (!kv::has_idempotency_key(bytes) && !kv::is_load(bytes)) return;
    put("kv/corpus/command", std::string(name) + "_stamped",
        kv::with_time(kv::with_stamp(bytes, {kv::WallTime(1'000), 5}), now).view());
  };
  const kv::Condition revision{kv::Condition::Kind::kRevision, kv::Revision(7)};
  command("put_if", kv::encode_put("key", "value", {revision, 0, {}}));
  command("put_once", kv::encode_put("key", "value", {{}, 60, "token"}));
  command("delete_if", kv::encode_delete("key", {revision, 0, "token"}));
  command("delete_range", kv::encode_delete_range("a", "b"));
  command("resumed_deletion",
          kv::with_stamp(kv::encode_delete_range("a", "b", "token"),
                         {kv::WallTime(1'000), 5, false, false, false, true, true}));
  kv::Transaction transaction;
  transaction.compares = {{kv::Compare::Kind::kExists, "a"},
                          {kv::Compare::Kind::kRevision, "a", kv::Revision(7)},
                          {kv::Compare::Kind::kValue, "b", {}, "value"}};
  transaction.then = {{kv::Operation::Kind::kPut, "a", "value", 60},
                      {kv::Operation::Kind::kDelete, "b"}};
  transaction.otherwise = {{kv::Operation::Kind::kGet, "a"}};
  command("transaction", kv::encode_transaction(transaction));
  using Step = kv::Step::Kind;
  const kv::TxnId id{"a", kv::Revision(7)};
  const kv::Decision decision{true, {{"a", "c", kv::Revision(8)}}};
  command("step_lock",
          kv::encode_step(
              {.kind = Step::kLock, .id = id, .coordinator = {NodeId(2), 9}, .part = transaction}));
  command("step_commit", kv::encode_step({.kind = Step::kCommit, .id = id, .decision = decision}));
  command("step_commit_once",
          kv::encode_step({.kind = Step::kCommit, .id = id, .decision = decision, .token = "t"}));
  command("step_finish", kv::encode_step({.kind = Step::kFinish, .id = id, .decision = decision}));
  command("step_abort", kv::encode_step({.kind = Step::kAbort, .id = id}));
  kv::Transaction adding;
  adding.then = {{kv::Operation::Kind::kAdd, "a", {}, 60, -2}};
  command("step_add", kv::encode_step({.kind = Step::kLock, .id = id, .part = adding}));
  adding.token = "t";
  command("add", kv::encode_transaction(adding));
  kv::Transaction appending;
  appending.then = {{kv::Operation::Kind::kAppend, "a00ffffffffffffffffff", "v"},
                    {.kind = kv::Operation::Kind::kPut, .key = "b", .is_contested = true}};
  command("append", kv::encode_transaction(appending));
  const kv::TxnId ticket{"a", kv::Revision(kv::TxnId::kTicketBit | 7), 9};
  const kv::Transaction counting{
      {kv::count_compare("a", "c", 1)}, {{kv::Operation::Kind::kPut, "a", "v", 0, 0, true}}, {}};
  command("count", kv::encode_transaction(counting));
  command("step_count", kv::encode_step({.kind = Step::kLock, .id = ticket, .part = counting}));
  command("step_decide", kv::encode_step({.kind = Step::kDecide,
                                          .id = ticket,
                                          .part = counting,
                                          .decision = decision,
                                          .token = "t",
                                          .stamp = kv::Stamp{now},
                                          .places = "T"}));
  command("step_forget", kv::encode_step({.kind = Step::kForget, .id = id, .more_ids = {ticket}}));
  adding.token = {};
  adding.then[0].hides_sum = true;
  command("step_shared",
          kv::encode_step({.kind = Step::kLock, .id = id, .part = adding, .shares = true}));
  command(
      "step_reject",
      kv::encode_step({.kind = Step::kReject, .id = id, .token = "t", .stamp = kv::Stamp{now}}));
  command("store", mvcc::encode_sweep({1, 2, 3}));
  command("expire", kv::encode_expire({{now, "key"}}));
  command("checkpoint", kv::encode_checkpoint());
  command("report", kv::encode_report({LogIndex(7), NodeId(2), 99}));
  command("claim", kv::encode_claim("a", "c"));
  command("split", kv::encode_split({1, "b", {kFirstRangeGroup, {ReplicaId(1)}, {ReplicaId(2)}}}));
  const GroupId right(kFirstRangeGroup.value + 1);
  command("absorb", kv::encode_merge_step(kv::CommandKind::kAbsorb,
                                          {kFirstRangeGroup, right, 2, 3, {ReplicaId(1)}}));
  const std::string stored = std::string(kv::ValueHead(kv::Revision(5), now).view()) + "value";
  command("load", kv::encode_load({kv::Revision(9), {{"a", stored}}}));
  command("closing_load", kv::with_stamp(kv::encode_load({kv::Revision(9), {}, {{"a", "c"}}}), {}));
}

void keyspace_seeds() {
  using Kind = keyspace::RangeRequest::Kind;
  constexpr std::string_view kCorpus = "keyspace/corpus/messages";
  const SharedBytes value = SharedBytes::copy_of("value");
  const kv::Outcome outcome{kv::ResultCode::kApplied,
                            true,
                            kv::Revision(7),
                            true,
                            {{kv::Operation::Kind::kGet, true, kv::Revision(5), {}, value}}};
  const kv::ScanPage page{{{"a", value, kv::Revision(5)}}, 1, kv::Revision(7), "b"};
  keyspace::RangeRequest request;
  request.key = request.token = "key";
  request.span = {"a", "z", 10};
  keyspace::RangeReply reply;
  reply.range = {kFirstRangeGroup, 2, "a", "m"};
  const auto add = [&](const std::string& name, Kind kind, keyspace::RangeAnswer answer) {
    request.kind = kind;
    reply.result = std::move(answer);
    put(kCorpus, name, 0, keyspace::encode_request(request).body);
    put(kCorpus, name + "_reply", static_cast<uint8_t>(kind), keyspace::encode_reply(reply));
  };
  request.command = kv::encode_put("key", "value", {{}, 60, "once"});
  add("write", Kind::kWrite, service::WriteAnswer());
  request.command = kv::encode_transaction({{}, {{kv::Operation::Kind::kGet, "key"}}, {}});
  add("transaction", Kind::kTransaction, service::WriteAnswer{outcome});
  add("read", Kind::kRead, service::ReadAnswer{value, kv::Revision(5), {}, 0, nullptr});
  add("scan", Kind::kScan, service::ScanAnswer{page, nullptr});
  add("erase", Kind::kErase, service::WriteAnswer());
  add("split", Kind::kSplit, service::Done());
  reply.result = service::Error{StatusCode::kWrongNode, "text", {{NodeId(2), ":1"}}, "no_owner"};
  put(kCorpus, "error", 1, keyspace::encode_reply(reply));
  request.kind = Kind::kErase;
  request.group = GroupId(7);
  request.stamp = kv::Stamp{kv::WallTime(1'000), 5};
  put(kCorpus, "envelope", 0, keyspace::encode_request(request, "user:ada").body);
  request = {.kind = Kind::kWrite};
  request.command =
      kv::with_stamp(kv::encode_put("k", "v", {{}, 0, "once"}), {kv::WallTime(1'000)});
  put(kCorpus, "stamped_write", 0, keyspace::encode_request(request).body);
  request.kind = Kind::kStep;
  request.command = kv::encode_step({.id = {"a", kv::Revision(7)}});
  put(kCorpus, "step", 0, keyspace::encode_request(request).body);
  put(kCorpus, "reserved_step", 0, keyspace::encode_request(request, {}, 7).body);
  const service::PartRequest part{.selectors = {{"a"}, {"b", "c"}},
                                  .earlier = {GroupId(9), 1, kv::Revision(4), {3, 1}}};
  request = {.kind = Kind::kPart, .key = "a", .part = std::make_shared<service::PartRequest>(part)};
  put(kCorpus, "part", 0, keyspace::encode_request(request).body);
  service::PartAnswer rows;
  rows.part.rows = {{}, {{"b", kv::Revision(3), {}, 1, SharedBytes::copy_of("v")}}};
  reply.result = rows;
  put(kCorpus, "part_rows", static_cast<int>(Kind::kPart), keyspace::encode_reply(reply));

  const std::string one("\1\0\0\0\0\0\0\0", 8);
  const std::string key("\1\0\0\0k", 5);
  put("keyspace/corpus/questions", "is_running", 23, one);
  put("keyspace/corpus/questions", "locks", 24, one);
  put("keyspace/corpus/questions", "report", one + key + key + one + one);
}

}  // namespace multiraft::fuzz
