#pragma once
// What this process knows about the past of every node: how often it was started, and how far the
// logs of its workers were durable. If a node starts with less than it has announced, its state
// directory is an older copy, and it has lost promises that it made. It must not vote
// (docs/adr/0010-state-rollback.md).

#include <absl/container/flat_hash_map.h>

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "wire/boot_record.h"
#include "wire/handshake.h"

namespace multiraft::nodes {

/// Explains why the node that sent `hello` has an older state than `known` says; empty if it has
/// not. Everything announced by its processes must be covered by what it recovered.
std::string why_older(const wire::Hello& hello, const wire::BootRecord& known);

/// One per process. Any thread.
class BootTable {
 public:
  /// A node with a particular state directory. Its connections update this for each frame, so it
  /// uses no lock.
  class Entry {
   public:
    /// The log of this worker of the node is durable up to `sequence`.
    void note_durable(uint32_t worker, uint64_t sequence);

   private:
    friend class BootTable;
    /// What another node reported.
    struct Report {
      NodeId teller;
      wire::BootRecord boot;
    };

    explicit Entry(const std::atomic<uint64_t>& clock) : clock_(clock) {}
    void changed() {
      changed_at_.store(clock_.load(std::memory_order_relaxed), std::memory_order_relaxed);
    }

    const std::atomic<uint64_t>& clock_;  ///< Belongs to the table.
    std::atomic<uint64_t> changed_at_{0};
    std::array<Report, 2> reports;
    StateDirId state;
    uint64_t number = 0;
    uint64_t incarnation = 0;
    /// Written by the threads of several connections. Values only grow.
    std::array<std::atomic<uint64_t>, wire::kWorkersMax> durable{};
  };

  explicit BootTable(NodeId self) : self_(self) {}

  /// Ok, or kStateRollback; then `known` contains the record that contradicts `hello`.
  Status judge(const wire::Hello& hello, wire::BootRecord& known) const;
  /// The hello was accepted. Returns true if the node has a new process.
  bool note(const wire::Hello& hello);
  /// Adds knowledge from an earlier process of this node. Returns the same as note().
  bool learn(const wire::BootRecord& boot);
  /// Adds what one node reports about another. It counts only when a second node reports the same,
  /// if there is one that could; then only what both report. Returns the same as note().
  bool learn_from(NodeId teller, const wire::BootRecord& boot);
  /// Null if the node is unknown or announces no state directory.
  std::shared_ptr<Entry> find(NodeId node, const StateDirId& state) const;
  /// All records except those about `except`, to be sent to others.
  std::vector<wire::BootRecord> all(NodeId except = {}) const;
  /// The same, but only what has changed since the call that returned this `position`, which is
  /// updated. 0: everything.
  std::vector<wire::BootRecord> changes(NodeId except, uint64_t& position);
  /// The node has left the cluster forever.
  void forget(NodeId node);

 private:
  /// The boots of one node, newest last: a new state directory means a new entry.
  using States = std::vector<std::shared_ptr<Entry>>;

  std::vector<wire::BootRecord> changed_since(uint64_t since, NodeId except) const
      MR_REQUIRES(mutex_);
  std::shared_ptr<Entry> find_locked(NodeId node, const StateDirId& state) const
      MR_REQUIRES(mutex_);
  Entry* find_or_add(NodeId node, const StateDirId& state) MR_REQUIRES(mutex_);
  wire::BootRecord boot_of(NodeId node, const Entry& entry) const MR_REQUIRES(mutex_);
  bool take(Entry& entry, const wire::BootRecord& boot) MR_REQUIRES(mutex_);

  /// Number of calls of changes(). Every change is marked with the current value.
  std::atomic<uint64_t> clock_{1};
  const NodeId self_;
  mutable Mutex mutex_;
  absl::flat_hash_map<uint64_t, States> nodes_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
