#pragma once
// Two variants of the key-value machine that run on a simulated disk: one in memory, whose state
// the host saves, and one on disk, where all groups share a journal (sim_journal.h). RocksDB itself
// cannot be used, because it does not read and write its files through env.

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "env/file_system.h"
#include "kv/kv_engine.h"
#include "kv/state_hash.h"
#include "sim_journal.h"

namespace multiraft::sim {

enum class MachineKind : uint8_t { kMemory, kDisk };

/// Called for every command that is applied.
using ApplyWatch = std::function<void(GroupId, const Command&)>;

struct SimEngineOptions {
  MachineKind kind = MachineKind::kMemory;
  /// After this many applied commands an engine on disk flushes by itself.
  uint64_t unflushed_max = 9;
  /// Whether keeps_up() reports a stall. If not, only commits show it, as when a disk is full.
  bool announces_stalls = true;
  /// A flush has made replicas durable that splits have made. May be null.
  std::function<void()> born = {};
  uint64_t declared_size_factor = 1;  ///< See declared_sizes.h.
};

class SimEngine final : public kv::KvEngine {
 public:
  /// `fs`, `listeners` and everything that `watch` refers to must outlive the engine.
  SimEngine(env::FileSystem& fs, std::string directory, SimEngineOptions options, ApplyWatch watch,
            const kv::KvListeners& listeners);
  ~SimEngine() override;

  Result<std::unique_ptr<kv::KvStateMachine>> open_kv(GroupId group) override;
  Status destroy(std::span<const GroupId> groups) override;
  Result<std::vector<GroupId>> groups() override;
  Result<std::vector<Birth>> births() override;
  Status commit(uint32_t worker) override;
  void request_flush() override { flush_asked_ = true; }
  Status keeps_up() const override;
  Status flush() override;
  std::vector<GroupId> groups_with_expired(kv::WallTime now) const override {
    return memory_->groups_with_expired(now);
  }
  kv::WallTime next_expiry(kv::WallTime after) const override {
    return memory_->next_expiry(after);
  }
  kv::IdempotencyMemory idempotency_memory() const override {
    return memory_->idempotency_memory();
  }
  kv::KvEngineStats stats() const override;

  /// A stalled engine accepts no batches, like RocksDB in a write stall.
  void set_stalled(bool stalled) { stalled_ = stalled; }
  /// A slow engine applies one command at a time, and commits it only after allow_command().
  void set_slow(bool is_slow) {
    is_slow_ = is_slow;
    unpaid_commands_ = 0;
  }
  void allow_command() { unpaid_commands_ -= unpaid_commands_ > 0 ? 1 : 0; }
  /// While this is set, a comparison of replicas cannot read this engine's states.
  void set_damaged(bool is_damaged) { checkpoints_.is_damaged = is_damaged; }
  /// Each replica stops at its next command, until the process starts again.
  void reject_commands() { rejects_commands_ = true; }

 private:
  friend class SimMachine;
  struct Checkpoints final : kv::CheckpointSink {
    void on_checkpoint(GroupId group, LogIndex index,
                       std::unique_ptr<kv::StateHash> state) override;
    void on_report(GroupId group, const kv::StateReport& report) override;
    /// Returns the listeners with this object in front of their sink.
    kv::KvListeners intercept(kv::KvListeners listeners);

    kv::CheckpointSink* sink = nullptr;
    bool is_damaged = false;
  };

  bool in_memory() const { return options_.kind == MachineKind::kMemory; }

  const SimEngineOptions options_;
  const ApplyWatch watch_;
  Checkpoints checkpoints_;
  const std::unique_ptr<kv::KvEngine> memory_;
  /// Null for the variant in memory. Snapshot writers share it and may outlive the engine.
  const std::shared_ptr<SimJournal> journal_;
  bool flush_asked_ = false;
  bool stalled_ = false;
  bool is_slow_ = false;
  uint64_t unpaid_commands_ = 0;
  bool rejects_commands_ = false;
};

}  // namespace multiraft::sim
