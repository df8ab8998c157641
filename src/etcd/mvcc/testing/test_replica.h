#pragma once
// One replica of a store on a real engine, driven as the host does it.

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "etcd/mvcc/machine.h"
#include "etcd/mvcc/reads.h"
#include "kv/testing/snapshots.h"

namespace multiraft::mvcc::testing {

inline constexpr Origin kAsker{7, 1};
inline constexpr Settings kSettings{.id = 1, .epoch = 1, .version = 1, .quota_bytes = 1 << 30};

template <class Message>
Message parse(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

template <class Message>
SharedBytes command(Kind kind, const std::string& text, Origin origin = kAsker) {
  auto message = parse<Message>(text);
  return encode_request(kind, origin, message);
}

inline SharedBytes put(const std::string& key, const std::string& value, int64_t lease = 0) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  request.set_lease(lease);
  return encode_request(Kind::kPut, kAsker, request);
}

/// The text of the error, or the response.
inline std::string shown(const Answer& answer) {
  if (answer.error) return std::string(answer.error.text);
  return answer.response ? answer.response->ShortDebugString() : "";
}

class TestReplica final : public Machine {
 public:
  explicit TestReplica(kv::testing::EngineKind kind, kv::ChangeObserver* feed = nullptr)
      : kind_(kind), feed_(feed) {
    open();
  }

  using Machine::set_answer_memory;
  kv::StoreInterest interest(GroupId) override { return wanted; }
  void committed(GroupId, std::span<const std::unique_ptr<kv::StoreEffect>> effects) override {
    for (const auto& effect : effects) reported_.push_back(std::move(applied(*effect)));
  }
  void replaced(GroupId) override { ++replacements; }
  void closed(GroupId) override {}

  /// With RocksDB all rows are in files afterwards, and none in memory.
  void restart() {
    if (kind_ == kv::testing::EngineKind::kMemory) return;
    ASSERT_TRUE(engine->flush().is_ok());
    machine.reset();
    engine.reset();
    open();
  }
  /// Restarts RocksDB with this limit for the changes that a command keeps in memory.
  void set_buffer_bytes(size_t bytes) {
    buffer_bytes_ = bytes;
    restart();
  }
  /// Loses power, with everything that was not synced, and starts again.
  void crash() {
    disk_->lose_power();
    machine.reset();
    engine.reset();
    disk_->cut_unsynced(0);
    disk_ = std::make_unique<kv::testing::FaultyDisk>();
    open();
  }
  kv::testing::FaultyDisk& disk() { return *disk_; }
  bool has_staged_files() const {
    return !std::filesystem::is_empty(directory_.path() + "/staging");
  }
  /// `at_once`: in a single apply(), without prefetch().
  std::vector<Applied> submit(const std::vector<SharedBytes>& payloads, bool at_once = false) {
    std::vector<Command> commands;
    LogIndex index = machine->applied_index();
    for (const SharedBytes& payload : payloads) commands.push_back({++index, term, payload.view()});
    for (std::span<const Command> left = commands; !left.empty();) {
      StateMachine::Prefetch prefetch{nullptr, left.size()};
      if (!at_once) prefetch = machine->prefetch(left);
      if (prefetch.reads) {
        ++pool_tasks;
        prefetch.reads();
      }
      if (prefetch.commands == 0) continue;
      std::vector<ApplyResult> results(prefetch.commands);
      const auto piece = left.first(prefetch.commands);
      const size_t reported = reported_.size();
      EXPECT_TRUE(machine->apply(piece, piece.back().index, term, results).is_ok());
      EXPECT_EQ(reported_.size(), reported) << "reported before the commit";
      EXPECT_TRUE(kv::testing::commit(*engine).is_ok());
      last_code = static_cast<kv::ResultCode>(results.back().code);
      left = left.subspan(piece.size());
    }
    return std::exchange(reported_, {});
  }
  Applied one(const SharedBytes& payload) { return std::move(submit({payload}).at(0)); }
  void sweep() {
    while (meta().needs_sweep()) one(encode_sweep({}));
  }

  std::unique_ptr<kv::StoreRows> rows(kv::ReadTier tier = kv::ReadTier::kAny) const {
    return std::move(*machine->reader()->store_rows(tier));
  }
  Meta meta() const { return *read_meta(*rows()); }
  std::string range(const std::string& text) const {
    return shown(*read_range(*rows(), parse<etcdserverpb::RangeRequest>(text), nullptr));
  }
  std::map<std::string, std::string> all_rows() const {
    std::map<std::string, std::string> all;
    const Status scanned = rows()->scan("", "z", [&](std::string_view key, std::string_view row) {
      return all.emplace(key, row).second;
    });
    EXPECT_TRUE(scanned.is_ok());
    return all;
  }

  kv::StoreInterest wanted{kAsker.asker, true, true};
  Term term{1};
  kv::ResultCode last_code = kv::ResultCode::kApplied;
  int pool_tasks = 0;
  int replacements = 0;

 private:
  void open() {
    kv::RocksOptions options = kv::testing::small_rocks(directory_.path());
    options.listeners = {.changes = feed_, .stores = this};
    options.env = disk_->env();
    options.store_buffer_bytes = buffer_bytes_;
    engine = kind_ == kv::testing::EngineKind::kMemory
                 ? kv::make_memory_engine(options.listeners)
                 : std::move(*kv::make_rocksdb_engine(options));
    machine = kv::testing::open_group(*engine);
  }

  const kv::testing::EngineKind kind_;
  kv::ChangeObserver* const feed_;
  kv::testing::TempDir directory_;
  std::unique_ptr<kv::testing::FaultyDisk> disk_ = std::make_unique<kv::testing::FaultyDisk>();
  size_t buffer_bytes_ = kv::RocksOptions().store_buffer_bytes;
  std::vector<Applied> reported_;

 public:
  // Last, so that they end before their disk.
  std::unique_ptr<kv::KvEngine> engine;
  std::unique_ptr<kv::KvStateMachine> machine;
};

}  // namespace multiraft::mvcc::testing
