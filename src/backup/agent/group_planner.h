#pragma once
// Decides when an agent saves explicit groups, etcd stores and users, and knows which copies the
// location has. The GroupSaver carries these decisions out.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/follow_options.h"
#include "backup/agent/record.h"
#include "backup/archive.h"
#include "base/backoff.h"
#include "env/clock.h"

namespace multiraft::agent {

/// A group that is deleted and created again has other founders.
using FoundersByGroup = std::map<GroupId, std::vector<ReplicaId>>;

/// Has no I/O, clock or lock. It lasts for one turn.
class GroupPlanner {
 public:
  enum class State : uint8_t {
    kIdle,
    kListing,  ///< The cluster's registry is being searched for new groups.
    kInRound,
  };
  enum class Round : uint8_t {
    kRegular,    ///< Always writes a set, which retention keeps for the whole period.
    kIfChanged,  ///< Writes a set only if something has changed, or a group has come back.
    kNewGroups,  ///< Copies no other group, and does not postpone the regular round.
    // -- These run beside the states above.
    kAccess,    ///< Saves the registry if it has changed, and waits for no group that has a copy.
    kComplete,  ///< Like kIfChanged, but copies the large groups itself, whether due or not.
  };

  /// What the cluster has answered at the beginning of a round.
  struct Probe {
    uint64_t time_ms = 0;  ///< Before anything was read.
    std::set<GroupId> changed{};
    std::set<GroupId> replaced{};  ///< Those of `changed` whose copy is that of another group.
    std::map<GroupId, std::string> unchanged{};  ///< With the directories of their copies.
    std::string registry_directory{};            ///< Of the registry that was compared.
    std::optional<uint64_t> saved_access{};      ///< Its digest, unless it cannot be read.
    bool has_registry_changed = false;           ///< Its digest, or its list of groups.
  };
  /// A set to write.
  struct Order {
    std::set<GroupId> groups{};
    bool may_be_interim = false;  ///< See kInterimFile.
  };
  struct SavedSet {
    RunId id{};
    backup::Archive archive{};
    uint64_t access_digest = 0;
    bool is_interim = false;
  };

  /// `options` outlive it.
  GroupPlanner(const FollowOptions& options, env::MonotonicTime now);

  // -- What the location has.

  /// `plan` is that of the newest restore point, or null. `recent` has the directories that were
  /// being saved while the catalog was loaded. `now_ms` is the cluster's time.
  void take_stock(const Catalog& catalog, const RestorePlan* plan,
                  const std::set<std::string>& recent, env::MonotonicTime now, uint64_t now_ms);
  void note_saved(const SavedSet& set);
  /// A set cannot be restored without a base, so there is no round until this is true.
  bool has_base() const { return !users_.directory.empty(); }
  /// All groups of the newest registry. The directory is empty for one without a copy.
  const std::map<GroupId, GroupCopy>& copies() const { return copies_; }
  const std::string& registry_directory() const { return users_.directory; }
  /// Sets how recent the copies are, and how recent they are promised to be.
  void describe(Report& report) const;

  // -- Rounds. next() and end_listing() return the new state, which says what to do.

  State next(env::MonotonicTime now);
  /// `groups` is nothing if the registry could not be read.
  State end_listing(std::optional<FoundersByGroup> groups, env::MonotonicTime now);
  Round round() const;
  /// Nothing if no set is needed. Leaves the large groups to next_large_group().
  std::optional<Order> choose(Round round, const Probe& probe);
  /// `failed` has the groups that were left out, and is nothing if the round has failed as a whole.
  void end_round(const std::optional<std::set<GroupId>>& failed, env::MonotonicTime now);
  /// After the failure of a round of the kind kComplete.
  void retry_soon(env::MonotonicTime now);
  env::MonotonicTime next_at(env::MonotonicTime now) const;

  // -- Users, tokens, revocations and rules.

  bool is_access_saved(const Record& record) const;
  /// True if a round of the kind kAccess begins, because the saved registry may differ from
  /// `record`.
  bool begin_access(const Record& record, env::MonotonicTime now);
  void end_access(env::MonotonicTime now);

  // -- Large groups, one at a time.

  bool has_large_groups() const { return !large_.empty(); }
  /// Without has_large_groups(): true if the last attempt for a group has failed.
  bool has_failed_large_group() const { return !large_tried_ms_.empty(); }
  std::optional<Order> next_large_group();
  /// After a failure, a later round finds the group changed again.
  void end_large_group();

 private:
  /// Whether a round has compared the copies that the last catalog has brought with the cluster.
  enum class Stock : uint8_t { kUncompared, kComparing, kCompared };
  /// A copy that was found current at a time that no set records.
  struct Confirmation {
    std::string directory;
    uint64_t time_ms = 0;

    uint64_t current_ms(const GroupCopy& copy) const;
  };

  /// The interval of the rounds that look for changes.
  int64_t probe_interval_ns() const;
  /// False if there are only the regular rounds, and those for failures and new groups.
  bool has_frequent_rounds() const { return probe_interval_ns() < every_ns_; }
  int64_t interval_of_large_ns(const GroupCopy& copy) const;
  uint64_t current_ms(GroupId group) const;
  bool is_large(const GroupCopy& copy) const;
  bool is_large_group_due(GroupId group, Round round, const Probe& probe) const;
  void note_probe(const Probe& probe);
  void forget_unused();
  env::MonotonicTime round_at() const;
  State begin_round(Round round, env::MonotonicTime now);

  const FollowOptions& options_;
  const int64_t every_ns_;
  const int64_t list_every_ns_;

  std::map<GroupId, GroupCopy> copies_;
  GroupCopy users_;
  RunId newest_set_;
  std::set<std::string> interim_;  ///< The interim sets among the directories of `copies_`.
  std::map<GroupId, Confirmation> confirmed_;
  Confirmation users_confirmed_;
  Stock stock_ = Stock::kUncompared;

  State state_ = State::kIdle;
  Round round_ = Round::kRegular;
  env::MonotonicTime round_began_;
  env::MonotonicTime probe_at_;
  std::optional<env::MonotonicTime> due_at_;    ///< Of the next regular round.
  std::optional<env::MonotonicTime> retry_at_;  ///< Set while the last round has failed.
  Backoff pauses_{env::kSecond, 3'600 * env::kSecond};
  bool is_set_owed_ = false;  ///< The last regular round has failed as a whole.
  std::set<GroupId> failed_;  ///< In the last round.
  env::MonotonicTime list_at_;
  FoundersByGroup listed_;

  std::string digested_directory_;
  std::optional<uint64_t> saved_access_;  ///< The digest of the registry in that directory.
  bool is_saving_access_ = false;
  Backoff access_pauses_{2 * env::kSecond, 15 * env::kSecond};
  env::MonotonicTime access_at_;

  std::map<GroupId, uint64_t> large_tried_ms_;  ///< Until the group has a current copy.
  std::set<GroupId> large_;                     ///< Changed, and not saved yet.
  GroupId last_large_;
  bool is_saving_large_ = false;
};

}  // namespace multiraft::agent
