#pragma once
// What the ranges of the sharded keyspace have to be: their logs, applied once more to state
// machines that nothing happens to. It knows at any time who owns a key and what each key has ever
// held.
//
// Revisions make the histories of a key in successive ranges one: they grow with each of its
// writes, wherever its range is by then (numbers of invariants: docs/internals/invariants.md).

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "kv/change_observer.h"
#include "kv/kv_engine.h"
#include "kv/txn/step.h"
#include "multiraft/state_machine.h"
#include "multiraft/types.h"
#include "pin_ledger.h"
#include "registry/range_map.h"
#include "split_rows.h"

namespace multiraft::sim {

/// What a client was shown of a key.
struct ShownValue {
  std::optional<std::string> value;  ///< Nothing: there is no such key.
  kv::Revision revision;             ///< Of its last write.
};

/// Checks answer with what is wrong, in words that begin with the kind of violation; empty if
/// nothing is.
class KeySpace final : kv::ChangeObserver {
 public:
  KeySpace();
  ~KeySpace() override;

  /// In the order of the range's log.
  std::string apply(GroupId range, const Command& command);

  /// What one command has done.
  struct Effects {
    GroupId range;
    Command command;
    std::vector<std::string> changed_keys{};
    kv::Pins pins_before{};
    std::vector<kv::Pin> lost_pins{};  ///< The parts that some key no longer has.
    GroupId child{};                   ///< It has split the range.
    GroupId freezes_for{};             ///< It has frozen the range for this left neighbour.
    GroupId absorbed{};
  };
  using Observer = std::function<void(const Effects&)>;
  /// `observer` is called after each command that breaks no rule of this class.
  void observe(Observer observer) { observer_ = std::move(observer); }

  /// A replica that has applied everything up to `index` owns this.
  std::string owned(GroupId range, LogIndex index, const kv::RangeDescriptor& descriptor) const;
  /// What a node's copy of the registry says of all ranges: every key is in one of them, and each
  /// of them was that way once.
  std::string indexed(const registry::RangeMap& ranges) const;
  /// The same, and that it is how they are now.
  bool is_current(const registry::RangeMap& ranges) const;

  /// A read of a state with everything up to `revision`, and perhaps more.
  std::string shown(const std::string& key, kv::Revision revision, const ShownValue& shown) const;
  /// All keys in [start, end) in the state at `revision`.
  std::string shown(std::string_view start, std::string_view end, kv::Revision revision,
                    const std::map<std::string, ShownValue>& page) const;
  /// A client was told that this was written. Nothing: a delete.
  std::string acknowledged(const std::string& key, kv::Revision revision,
                           const std::optional<std::string>& value) const;
  /// The counters of LogClients can have a value again. Every other write has a value of its own.
  static bool repeats_values(std::string_view key) { return key.starts_with("a/counter/"); }
  bool is_applied(const std::string& value) const { return values_.contains(value); }

  /// The revision of the key's first change after this one.
  std::optional<kv::Revision> next_change(const std::string& key, kv::Revision after) const;
  /// The revision of its last change up to this one; 0: there is none.
  kv::Revision last_change(const std::string& key, kv::Revision through) const;
  /// True if the key had a value at this revision, or at any time since.
  bool existed_since(const std::string& key, kv::Revision revision) const;
  /// All keys in [start, end) that have ever been written. An empty `end` is no limit.
  std::vector<std::string> keys(const std::string& start, const std::string& end) const;

  struct Version {
    kv::Revision revision;
    std::optional<std::string> value;  ///< Nothing for a removal.
    kv::Revision etag;                 ///< Below `revision` after a transaction across ranges.
    kv::WallTime expires_at{};
    uint64_t moment = 0;  ///< For a transaction across ranges, the moment() of its commit.
    std::optional<std::string> overwritten{};  ///< A value that the same entry wrote first.
  };
  using Versions = std::vector<Version>;
  /// All that the key has held, in order.
  const Versions& versions(const std::string& key) const;
  bool exists(const std::string& key) const;
  /// The last one that a state at `revision` has; null: none.
  const Version* version_at(const std::string& key, kv::Revision revision) const {
    return held(versions(key), revision);
  }

  /// Counts the commands of all ranges, each when the first replica applies it. That is after its
  /// commit and before any client sees it, so moments order the changes of different ranges.
  uint64_t moment() const { return moment_; }
  const PinLedger& pins() const { return pins_; }
  const kv::Pins& pins_of(GroupId range) const { return ranges_.at(range).pins; }
  Rows rows(GroupId range) const { return rows_of(*ranges_.at(range).machine); }
  /// True if no range has a saved row, and those without pins know that. Otherwise `missing` says
  /// which one is left.
  bool has_no_saved_rows(std::string& missing) const;
  size_t saved_rows() const;

  size_t count() const { return owners_.size(); }
  /// Those that own keys now.
  std::vector<GroupId> ranges() const;
  size_t merges() const { return merges_; }
  /// The current borders of the range and their version.
  const kv::RangeDescriptor* borders(GroupId range) const;

 private:
  struct Borders {
    LogIndex since;
    kv::RangeDescriptor descriptor;
  };
  struct Range {
    std::unique_ptr<kv::KvStateMachine> machine;
    std::vector<Borders> borders;  ///< The last ones are those of now.
    bool absorbed = false;
    kv::Pins pins;
  };

  std::string execute(GroupId id, const Command& command);
  /// The state machine reports no changes for a load.
  void note_loaded_rows(GroupId id, const Command& command);
  std::string note_pins(const Command& command);
  std::string open(GroupId range, LogIndex since);
  std::string note_borders(GroupId id, Range& range, LogIndex since);
  std::string judge_split(const Command& command, const kv::RangeDescriptor& before,
                          GroupId parent);
  std::string absorb(const Command& command, const kv::MergeStep& step);
  std::string judge_cover() const;
  /// The last one that a state at `revision` has; null: none.
  static const Version* held(const Versions& versions, kv::Revision revision);

  // kv::ChangeObserver
  bool wants(GroupId) override { return true; }
  void committed(GroupId group, kv::Revision after, kv::Revision through,
                 std::span<const kv::Change> changes) override;
  void replaced(GroupId, kv::Revision) override {}
  void divided(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&) override {}
  void absorbed(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&, kv::Revision) override {
  }
  void closed(GroupId) override {}

  const std::unique_ptr<kv::KvEngine> engine_;
  std::map<GroupId, Range> ranges_;
  std::map<std::string, GroupId> owners_;  ///< By the first key of each range.
  size_t merges_ = 0;
  std::map<std::string, Versions> keys_;
  std::unordered_map<std::string, kv::Revision> values_;
  /// While a command is applied: the spans that other transactions have locked in its range.
  std::map<std::string, std::string> locked_spans_;
  uint64_t moment_ = 0;
  uint64_t moment_of_changes_ = 0;         ///< For those of the command that is being applied.
  std::map<kv::TxnId, uint64_t> commits_;  ///< Their moments.
  PinLedger pins_;
  bool have_pins_changed_ = false;
  Effects effects_{};  ///< Of the command that is being applied.
  Observer observer_;
  std::string wrong_;  ///< Found by committed().
};

}  // namespace multiraft::sim
