#pragma once
// Computes what the state of a group must be at each index, by applying its commands to a second
// state machine that suffers no faults.

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kv/change_observer.h"
#include "kv/kv_engine.h"
#include "multiraft/state_machine.h"
#include "multiraft/types.h"

namespace multiraft::sim {

/// A change of one key: it was written or removed.
struct KeyChange {
  LogIndex index;
  std::string key;
  std::optional<std::string> value;  ///< Empty if the key was removed.
};

class GroupModel final : kv::ChangeObserver {
 public:
  using Content = std::map<std::string, std::string>;

  explicit GroupModel(GroupId group);
  ~GroupModel() override;

  /// Apply commands in log order. Other entries may lie between them.
  void apply(const Command& command);
  /// All changes so far, in log order.
  const std::vector<KeyChange>& changes() const { return changes_; }
  /// Position in changes() of the first change after `index`.
  size_t behind(LogIndex index) const;
  /// Result of the command at that index. Null if there is no command.
  const ApplyResult* result(LogIndex index) const;
  Content content_at(LogIndex index) const;

 private:
  bool wants(GroupId) override { return true; }
  void committed(GroupId group, kv::Revision after, kv::Revision through,
                 std::span<const kv::Change> changes) override;
  void replaced(GroupId, kv::Revision) override {}
  void divided(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&) override {}
  void absorbed(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&, kv::Revision) override {
  }
  void closed(GroupId) override {}

  const std::unique_ptr<kv::KvEngine> engine_;
  std::unique_ptr<kv::KvStateMachine> machine_;
  std::vector<KeyChange> changes_;
  std::map<LogIndex, ApplyResult> results_;
};

}  // namespace multiraft::sim
