#pragma once
// Three nodes with a few ranges that merge and split (README.md).

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "cluster/common/merge_rules.h"
#include "range_log.h"
#include "registry/registry.h"

namespace multiraft::merge_sim {

/// The precautions of a merge. A run without one of them shows what it is for.
enum class Rule : uint8_t {
  kNone,
  kFrozenIsDurable,   ///< A node is ready only once its frozen state is durable.
  kAllAreReady,       ///< Not only a majority.
  kSameVoters,        ///< The absorb enters the log only with the members that were asked.
  kRemovedIsUnready,  ///< A node whose frozen replica is being destroyed is not ready.
  kKeptForLeft,       ///< A frozen replica stays until the left one on its node has passed.
  kLeftIsDurable,     ///< And until that is durable.
  kThawAlways,        ///< A range that has not frozen thaws all the same.
};

struct Counts {
  uint64_t steps = 0;
  uint64_t merged = 0;
  uint64_t cancelled = 0;
};

class World {
 public:
  /// `counts` is added to.
  World(uint64_t seed, Rule without, bool traces, Counts& counts);
  /// What went wrong; empty if nothing did.
  std::string run();

 private:
  struct Replica {
    uint64_t generation = 0;     ///< Tells it from other replicas of the range on this node.
    std::optional<State> state;  ///< nullopt: it waits for a snapshot.
    std::optional<State> durable;
    bool doomed = false;  ///< Forgotten at a crash.
  };
  struct Node {
    std::map<GroupId, Replica> replicas;
    std::map<GroupId, uint64_t> next_generation;  ///< Lower ones were destroyed here.
    std::shared_ptr<const registry::RegistryView> view;
  };
  /// May be delayed without limit, lost or delivered twice.
  using Message = std::function<void()>;
  enum class Action : uint8_t;

  void act(Action action);
  bool settle();
  void violate(const std::string& what);
  void say(const std::string& text) const;
  GroupId any_range();
  GroupId any_range_of(const Node& node);

  // -- The registry and the logs.
  registry::RegistryOutcome tell(const registry::RegistryCommand& command);
  void append(GroupId range, Entry entry);
  void write();
  void split(GroupId range);
  // -- Leaders.
  void look(GroupId range, bool patient);
  void propose(GroupId range, kv::CommandKind kind, const kv::MergeStep& step);
  void ask_members(const kv::MergeStep& step);
  // -- Nodes.
  bool is_ready(size_t node, const kv::MergeStep& step, uint64_t generation);
  void apply(size_t node, GroupId range);
  void install(size_t node, GroupId range);
  void reconcile(size_t node, GroupId range);
  bool may_go(Node& node, GroupId range, const Replica& replica);
  void crash(size_t node);
  void lose_disk(size_t node);
  // -- Judges.
  void judge_owners();
  bool is_quiet() const;

  const Rule without_;
  const bool traces_;
  Counts& counts_;
  Prng random_;
  registry::Registry registry_;
  uint64_t registry_index_ = 100;
  std::map<GroupId, RangeLog> logs_;
  std::array<Node, kNodes> nodes_;
  std::vector<Message> messages_;
  Message delayed_ = [] {};
  Values written_{};                        ///< The revision of each key's last write.
  std::array<uint64_t, kKeys> versions_{};  ///< That of each key's last owner.
  std::string violation_;
};

}  // namespace multiraft::merge_sim
