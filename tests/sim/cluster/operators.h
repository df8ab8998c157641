#pragma once
// The operators of a simulated cluster. They found it, create groups, change members and know how
// the cluster must look in the end. They call the service of any node, as the handlers of users'
// requests do, and they accept a refusal.

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "machines.h"
#include "registry/view.h"
#include "service/administration.h"

namespace multiraft::sim {

class Operators {
 public:
  Operators(Machines& machines, const Settings& settings);
  ~Operators();

  /// The process ended, so its outstanding answers will never arrive.
  void process_ended(uint64_t node);

  /// Starts all nodes and creates all groups. False if this does not finish in time.
  bool found_cluster();
  const std::vector<GroupId>& groups() const { return groups_; }

  // -- Changes during the run. Each of them finishes by itself.
  /// Returns 0 if no more groups are to be created.
  GroupId create_group();
  /// In an explicit group the node sometimes replaces another one, in one joint change.
  void add_member(GroupId group, uint64_t node);
  void remove_member(GroupId group, uint64_t node);
  void set_members(const service::ChangeMembers& request);
  /// Any group but the first, which nodes join.
  void delete_group(GroupId group);
  /// Removes the node from its groups one by one, after which it leaves the cluster.
  void remove_from_all_groups(uint64_t node);
  /// Removes the node in one operation, which gives its replicas to other nodes.
  void remove_node(uint64_t node);
  /// It lasts until end_drains().
  void drain_node(uint64_t node);
  /// From now on look() makes drained nodes ordinary ones again.
  void end_drains() { ends_drains_ = true; }
  /// Moves a random replica of the range or explicit group to a node that has none.
  void move_replica(GroupId group, uint64_t to);
  /// Merges the range with its right neighbour.
  void merge(GroupId left);
  /// Adds, replaces or deletes a placement rule.
  void change_rules();
  void put_rule(const placement::Rule& rule);
  /// From now on look() and are_idle() delete all rules.
  void end_rules() { ends_rules_ = true; }
  /// Cancels the change of the group's members, if one is running.
  void cancel_change(GroupId group);
  /// Removes the node from all groups, if they work without it, and switches its machine off for
  /// good after `lives_on_ns`.
  void give_up_machine(uint64_t node, int64_t lives_on_ns);
  void transfer(GroupId group, uint64_t to);
  /// True if the cluster survives the loss of this machine's disk: each of its groups has two other
  /// voters and no change is in progress. If true, no further changes are started.
  bool can_lose_disk(uint64_t node);

  /// True if all requests are answered, and no node is leaving or drained, and there is no rule.
  /// Call it after end_drains() and end_rules().
  bool are_idle();
  bool has_open_requests() const { return !open_questions_.empty(); }
  /// Call this when the cluster has recovered from the loss of a disk or a machine.
  void allow_changes() {
    members_fixed_ = false;
    given_up_ = 0;
  }

  /// True if a member of the group was to be removed without a successor.
  bool has_shrunk(GroupId group) const { return shrunk_.contains(group); }

  /// The newest registry state that any node has.
  std::shared_ptr<const registry::RegistryView> view();
  /// True if each group has the members that the registry wants, all up to date, and one leader
  /// that they agree on. Otherwise `missing` says what is not so.
  bool settled(std::string& missing);
  /// Lets time pass until settled() holds. False after `limit_ns`.
  bool await_settled(int64_t limit_ns, std::string& missing);
  /// Asks all nodes for the data that settled() needs. The answers arrive later.
  void look();
  /// Writes the state of the replicas of each leaderless group to the trace.
  void describe_leaderless() const;
  /// True if no replica keeps many more log entries than it should; otherwise `missing` says which
  /// one does.
  bool logs_are_short(std::string& missing) const;
  /// True if all members of each group have the same content; otherwise `missing` says who differs.
  /// A difference at the same index is a violation.
  bool equal_everywhere(std::string& missing);

 private:
  /// Increments `made` when the group exists.
  void create_first_group(GroupId group, std::vector<NodeId> nodes, uint64_t& made);
  using Done = Callback<void(Status)>;
  /// Runs later, on a worker of the node that is asked.
  using Question = std::function<void(service::Service&, Done)>;
  struct Hash {
    LogIndex index;
    uint64_t hash = 0;
  };

  bool create_store(int64_t limit_ns);
  void ask(const std::string& what, Question question);
  void ask_to_remove(GroupId group, uint64_t id);
  void change(const std::string& what, service::Change change, bool force = false);
  void repeat_requests();
  void ask_for_probations();
  std::vector<NodeId> some_nodes();
  const host::ReplicaStatus* status(uint64_t node, GroupId group) const;
  bool settled(const registry::GroupRecord& group, std::string& missing) const;
  bool has_leftovers(const registry::RegistryView& registry, std::string& missing) const;

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  env::SimExecutor executor_;
  std::vector<GroupId> groups_;
  uint64_t next_question_ = 1;
  std::map<uint64_t, uint64_t> open_questions_;  ///< Request id -> node that was asked.
  std::set<GroupId> may_be_deleted_;
  bool members_fixed_ = false;
  std::set<GroupId> shrunk_;
  uint64_t given_up_ = 0;
  bool ends_drains_ = false;
  bool ends_rules_ = false;
  std::set<NodeId> on_probation_;  ///< See misplacement().
  /// The registry forgets an operation sooner than placement does.
  std::set<GroupId> with_cancelled_move_;
  env::MonotonicTime repeated_at_;
  std::map<uint64_t, std::map<GroupId, host::ReplicaStatus>> seen_;
  std::map<std::pair<uint64_t, GroupId>, Hash> hashes_;
};

}  // namespace multiraft::sim
