#pragma once
// Records what the replicas of a simulation did and checks what all of them must agree on: one
// leader per term, one command per index, and reads that show a state the group really was in.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "group_model.h"
#include "key_space.h"
#include "multiraft/state_machine.h"
#include "multiraft/types.h"

namespace multiraft::sim {

/// The group that is a store, in the runs that have one. Its clients judge it (store_history.h).
inline constexpr GroupId kStoreGroup{1000};

/// Each check returns a description of the violation, which begins with its kind, or an empty
/// string if everything is right.
class Agreement {
 public:
  /// Call this when a replica has applied a command. All replicas must apply the same command at
  /// this index, and each written value only once (writers never repeat a value).
  std::string applied(GroupId group, const Command& command);
  /// Call this when a replica becomes leader. No other replica may lead in the same term.
  std::string leads(NodeId node, GroupId group, Term term);

  /// A client was told that this command was applied at this index.
  std::string acknowledged(GroupId group, LogIndex index, std::string_view command);
  /// A client was told that the command at this index had this result.
  std::string answered(GroupId group, LogIndex index, const ApplyResult& result) const;
  /// A replica's complete state was `content` at `index`.
  std::string shown(GroupId group, LogIndex index, const GroupModel::Content& content) const;
  /// Model of the group's state. Null if no command was applied yet.
  const GroupModel* model(GroupId group) const;
  /// A replica that had applied at least all entries up to `index` returned this value.
  std::string shown(GroupId group, const std::string& key, LogIndex index,
                    const std::optional<std::string>& value) const;
  /// The highest index that a client was told about.
  LogIndex acknowledged_index(GroupId group) const;
  /// True if some replica has applied a put of this value.
  bool is_applied(GroupId group, const std::string& value) const;

  /// The ranges, which have no models of their own.
  const KeySpace& key_space() const { return key_space_; }
  void observe_ranges(KeySpace::Observer observer) { key_space_.observe(std::move(observer)); }

  uint64_t commands() const { return commands_; }
  /// Hash over everything that was applied and led so far. Equal runs give equal hashes.
  uint64_t digest() const { return digest_; }

 private:
  struct Applied {
    Term term;
    uint32_t checksum = 0;
    uint32_t request_checksum = 0;  ///< Without the time that a leader appends.
  };
  /// The value of a key from index `since` on.
  struct Version {
    LogIndex since;
    std::optional<std::string> value;
  };
  struct Group {
    std::map<LogIndex, Applied> log;  ///< A recovery skips billions of indexes.
    std::map<std::string, std::vector<Version>> keys;
    std::unordered_map<std::string, LogIndex> values;
    LogIndex acknowledged;
    std::unique_ptr<GroupModel> model;
  };
  void mix(uint64_t value) { digest_ = (digest_ ^ value) * 0x100000001b3; }
  std::string remember(GroupId id, Group& group, const Command& command);

  std::map<GroupId, Group> groups_;
  KeySpace key_space_;
  std::map<std::pair<GroupId, Term>, NodeId> leaders_;
  uint64_t commands_ = 0;
  uint64_t digest_ = 0xcbf29ce484222325;
};

}  // namespace multiraft::sim
