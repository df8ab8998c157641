// A simulated cluster loses the majorities of its groups several times, and an operator recovers it
// each time (README.md, "Lost majorities").
//
// MULTIRAFT_RECOVERY_SEEDS=N runs N seeds. MULTIRAFT_RECOVERY_REPLAY=SEED runs one with a trace.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <set>

#include "base/prng.h"
#include "base/sorted_ids.h"
#include "kv/command.h"
#include "kv/snapshot_format.h"
#include "sim_node.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kNodes = 5;
constexpr int kDisasters = 3;
constexpr int64_t kStepNs = 60 * env::kSecond;

using Keys = std::set<std::string>;

Status violation(std::string what) { return {StatusCode::kInternal, std::move(what)}; }

Status add_keys(SnapshotReader& state, Keys& keys) {
  kv::SnapshotDecoder decoder(state.applied_index(), state.applied_term());
  for (std::string chunk;;) {
    MR_RETURN_IF_ERROR(state.next(limits::kMiB, chunk));
    if (chunk.empty()) return decoder.finish();
    MR_RETURN_IF_ERROR(decoder.append(chunk, [&](const kv::Record& row) {
      if (row.space == kv::Space::kData) keys.emplace(row.key);
      return Status::ok();
    }));
  }
}

class Disasters {
 public:
  Disasters(uint64_t seed, bool traces)
      : scheduler_(seed), network_(scheduler_, seed), random_(seed), has_rivals_(seed % 4 == 3) {
    watch_.applied = [](auto&&...) {};
    watch_.leads = [](auto&&...) {};
    watch_.say = [this, traces](NodeId id, std::string_view text) {
      if (traces)
        std::cout << scheduler_.clock().now().ns / env::kMillisecond << " node " << id.value << ": "
                  << text << "\n";
    };
    NodeSettings settings;
    settings.engine.kind = seed % 2 == 0 ? MachineKind::kDisk : MachineKind::kMemory;
    settings.compaction.entries = 20;
    settings.compaction.tail_entries = 4;
    for (uint64_t id = 1; id <= kNodes; ++id) {
      settings.id = NodeId(id);
      settings.join = ids_;
      ids_.push_back(settings.id);
      nodes_[settings.id] =
          std::make_unique<SimNode>(scheduler_, network_, settings, seed * kNodes + id, watch_);
    }
  }

  Status run() {
    MR_RETURN_IF_ERROR(start_nodes());
    for (int round = 0; round < kDisasters; ++round) {
      MR_RETURN_IF_ERROR(add_group());
      MR_RETURN_IF_ERROR(disaster());
    }
    return Status::ok();
  }

  /// Two voters are lost and the third has missed a write, which survives only in the snapshot that
  /// a new member is installing.
  Status run_during_an_installation() {
    MR_RETURN_IF_ERROR(start_nodes());
    MR_RETURN_IF_ERROR(add_group());
    MR_RETURN_IF_ERROR(settle(ids_));
    const GroupId group(last_group_);
    const NodeId lagging = ids_[0], newcomer = ids_[3];
    const std::vector<NodeId> lost{ids_[1], ids_[2]}, survivors{lagging, newcomer, ids_[4]};
    const registry::GroupRecord record = *node(newcomer).controller().view()->group(group);
    crash(lagging);
    MR_RETURN_IF_ERROR(wait("a write", [&] { return write(record); }));
    const std::string key = *acknowledged_.begin();
    MR_RETURN_IF_ERROR(hold_first_installation(group, newcomer));
    for (const NodeId id : lost) crash(id);
    MR_RETURN_IF_ERROR(node(lagging).start());
    pass(env::kSecond);

    const auto early = call<cluster::RecoveryResult>(lagging, [&](auto& on, auto done) {
      cluster::RecoveryRequest request{lost};
      request.wait_ns = 3 * env::kSecond;
      node(lagging).controller().recover_groups(request, on, done);
    });
    node(newcomer).environment().set_paused("snapshots", false);
    MR_RETURN_IF_ERROR(early.status);
    if (!contains(early.plan.unavailable, group)) return violation("the recovery has not waited");
    MR_RETURN_IF_ERROR(recover(survivors, lost));
    Keys live, set_aside;
    MR_RETURN_IF_ERROR(read_node(newcomer, live, set_aside));
    return live.contains(key) ? Status::ok() : violation("the recovery has chosen the older copy");
  }

  /// The number of acknowledged writes that only a copy outside of the cluster's groups had.
  size_t rescued() const { return rescued_; }

 private:
  SimNode& node(NodeId id) { return *nodes_.at(id); }
  auto view_of(NodeId id) { return node(id).controller().view(); }
  void pass(int64_t ns) {
    scheduler_.run_until([] { return false; }, ns);
  }
  void pass_a_moment() { pass(static_cast<int64_t>(random_.below(600)) * env::kMillisecond); }
  void shuffle() {
    for (size_t i = 1; i < ids_.size(); ++i) std::swap(ids_[i], ids_[random_.below(i + 1)]);
  }
  void crash(NodeId id) {
    watch_.say(id, "loses its power");
    const env::CrashMode mode = env::kAllCrashModes[random_.below(std::size(env::kAllCrashModes))];
    node(id).crash(mode, random_.below(UINT32_MAX));
  }

  /// Restarts the nodes whose disks reach their crash points meanwhile.
  Status wait(const std::string& what, const std::function<bool()>& is_done) {
    for (const auto end = scheduler_.clock().now() + kStepNs; scheduler_.clock().now() < end;) {
      for (const NodeId id : ids_) {
        while (node(id).must_end()) {
          crash(id);
          MR_RETURN_IF_ERROR(node(id).start());
        }
        if (node(id).running()) MR_RETURN_IF_ERROR(node(id).failure());
      }
      if (is_done()) return Status::ok();
      pass(10 * env::kMillisecond);
    }
    return violation("STUCK before " + what);
  }

  /// Runs `start(executor, callback)`, and returns what the callback receives.
  template <class Answer, class Start>
  Answer call(NodeId id, const Start& start) {
    std::optional<Answer> answer;
    start(node(id).host().executor(0), [&](Answer given) { answer = std::move(given); });
    scheduler_.run_until([&] { return answer.has_value(); }, kStepNs);
    MR_ASSERT_MSG(answer.has_value(), "a request got no response");
    return std::move(*answer);
  }
  std::vector<host::ReplicaStatus> replicas_of(NodeId id) {
    return call<std::vector<host::ReplicaStatus>>(
        id, [&](auto& on, auto done) { node(id).host().list(on, done); });
  }

  Status start_nodes() {
    for (const NodeId id : ids_) {
      MR_RETURN_IF_ERROR(node(id).start());
      MR_RETURN_IF_ERROR(wait("a node joins", [&] { return node(id).ready(); }));
      node(id).set_join(ids_);
    }
    return Status::ok();
  }

  /// Adds a learner, and pauses its snapshot thread once it has received the group's state.
  Status hold_first_installation(GroupId group, NodeId id) {
    cluster::ChangeOptions options;
    options.force = true;
    const registry::ChangeMembers add{group, false, true, {{id, registry::Place::kLearner}}};
    node(id).controller().change(add, options, node(id).host().executor(0), [](auto) {});
    const auto await = [&](const auto& holds) {
      const auto matches = [&](const auto& each) { return each.group == group && holds(each); };
      const auto end = scheduler_.clock().now() + 5 * env::kSecond;
      while (std::ranges::none_of(replicas_of(id), matches)) {
        if (scheduler_.clock().now() >= end) return violation("no snapshot is installed");
        pass(env::kMillisecond);
      }
      return Status::ok();
    };
    // An installation takes no simulated time, so it is first held at its announcement in the log.
    network_.set_delay({5 * env::kMillisecond, 5 * env::kMillisecond});
    MR_RETURN_IF_ERROR(await([](const auto& each) { return each.raft.hard_state.term > Term(1); }));
    node(id).environment().set_paused("log-0", true);
    MR_RETURN_IF_ERROR(await([](const auto& each) { return each.is_installing; }));
    node(id).environment().set_paused("snapshots", true);
    node(id).environment().set_paused("log-0", false);
    network_.set_delay(env::SimDelay());
    return Status::ok();
  }

  /// Waits until these nodes agree on the registry, and no member is being added or removed.
  Status settle(const std::vector<NodeId>& ids) {
    return wait("the members settle", [&] {
      const auto view = view_of(ids[0]);
      bool is_settled = view->nodes().size() == ids.size() && view->ranges().size() > 0;
      for (const NodeId id : ids) {
        is_settled &= node(id).ready() && view_of(id)->version() == view->version();
      }
      view->for_each_group([&](const auto& group) { is_settled &= registry::is_at_rest(group); });
      return is_settled;
    });
  }

  Status add_group() {
    MR_RETURN_IF_ERROR(settle(ids_));
    shuffle();
    const GroupId group(++last_group_);
    return wait("a group is created", [&] {
      return call<Status>(ids_[0],
                          [&](auto& on, auto done) {
                            node(ids_[0]).controller().create_group(
                                group, {ids_[0], ids_[1], ids_[2]}, on, done);
                          })
          .is_ok();
    });
  }

  /// Writes a new key through one running node after the other, until one acknowledges it.
  bool write(const registry::GroupRecord& group) {
    const std::string key =
        (group.range ? group.range->start : "") + "/" + std::to_string(++writes_);
    for (const NodeId id : ids_) {
      if (!node(id).serves()) continue;
      const auto result = call<host::WriteResult>(id, [&](auto& on, auto done) {
        node(id).host().write(group.id, kv::encode_put(key, "v"), on, done);
      });
      if (!result.status || result.result.code != 0) continue;
      acknowledged_.insert(key);
      return true;
    }
    return false;
  }

  /// Returns a group that has refused its write, or 0.
  GroupId write_everywhere(NodeId guide, const std::vector<GroupId>& except = {}) {
    const auto view = view_of(guide);
    GroupId refusing;
    for (const registry::GroupRecord* group : view->groups()) {
      if (!group->id || group->is_reserved() || contains(except, group->id)) continue;
      if (!write(*group)) refusing = group->id;
    }
    return refusing;
  }

  /// Splits a range or moves a group. Either may fail, or be in progress when the nodes are lost.
  void change_something(NodeId guide) {
    if (random_.below(2) == 0) {
      registry::ChangeMembers move{GroupId(last_group_), true, true, {}};
      for (const NodeId id : {ids_[0], ids_[3], ids_[4]})
        move.members.push_back({id, registry::Place::kVoter});
      cluster::ChangeOptions options;
      options.force = true;
      node(guide).controller().change(move, options, node(guide).host().executor(0), [](auto) {});
    } else {
      const std::string key(1, static_cast<char>('a' + random_.below(26)));
      const auto view = view_of(guide);
      const registry::RangeEntry* range = view->ranges().find(key);
      for (const NodeId id : ids_) {
        if (!range || !node(id).serves()) continue;
        node(id).controller().split_range(range->group, key, node(id).host().executor(0),
                                          [](auto) {});
      }
    }
    pass_a_moment();
  }

  Status disaster() {
    MR_RETURN_IF_ERROR(settle(ids_));
    shuffle();
    const NodeId lagging = ids_[0];
    const auto first_lost = ids_.end() - static_cast<ptrdiff_t>(2 + random_.below(3));
    const std::vector<NodeId> survivors(ids_.begin(), first_lost);
    const std::vector<NodeId> lost(first_lost, ids_.end());
    (void)write_everywhere(lagging);
    crash(lagging);
    change_something(lost[0]);
    (void)write_everywhere(lost[0]);
    for (const NodeId id : lost) crash(id);
    MR_RETURN_IF_ERROR(node(lagging).start());
    pass(env::kSecond);

    MR_RETURN_IF_ERROR(recover(survivors, lost));
    Keys kept;
    if (view_of(lagging)->node(lost[0])) {
      MR_RETURN_IF_ERROR(return_as_members(lost));
    } else {
      for (const NodeId id : lost) MR_RETURN_IF_ERROR(salvage(id, kept));
      for (const NodeId id : lost) MR_RETURN_IF_ERROR(node(id).start());
    }
    MR_RETURN_IF_ERROR(settle(ids_));
    return check_writes(std::move(kept));
  }

  /// Several operators send the same request, over links that are slow enough for them to overlap.
  Status recover_concurrently(const std::vector<NodeId>& survivors,
                              cluster::RecoveryRequest request) {
    constexpr int kRequests = 8;
    network_.set_delay({env::kMillisecond, 20 * env::kMillisecond});
    request.wait_ns = 5 * env::kSecond;
    const auto responses = std::make_shared<int>();
    for (int i = 0; i < kRequests; ++i) {
      SimNode& asked = node(survivors[random_.below(survivors.size())]);
      asked.controller().recover_groups(request, asked.host().executor(0),
                                        [responses](const auto&) { ++*responses; });
      pass(static_cast<int64_t>(random_.below(60)) * env::kMillisecond);
    }
    MR_RETURN_IF_ERROR(wait("all recoveries return", [&] { return *responses == kRequests; }));
    network_.set_delay(env::SimDelay());
    return Status::ok();
  }

  Status recover(const std::vector<NodeId>& survivors, const std::vector<NodeId>& lost) {
    cluster::RecoveryRequest request{lost};
    request.remove_lost = random_.below(2) == 0;
    if (has_rivals_) {
      request.resume = true;
      MR_RETURN_IF_ERROR(recover_concurrently(survivors, request));
    }
    cluster::RecoveryResult result;
    for (int attempt = 0; attempt < 20; ++attempt) {
      const NodeId id = survivors[random_.below(survivors.size())];
      const bool is_interrupted = attempt == 0 && random_.below(2) == 0;
      request.wait_ns = is_interrupted ? 0 : 3 * env::kSecond;
      result = call<cluster::RecoveryResult>(id, [&](auto& on, auto done) {
        node(id).controller().recover_groups(request, on, done);
      });
      watch_.say(id, "the recovery returns " + result.status.to_string());
      if (result.status && result.plan.is_complete) {
        const GroupId refusing = write_everywhere(id, result.plan.gone);
        pass(env::kSecond);
        return refusing ? violation("the recovery is complete, but group " + to_string(refusing) +
                                    " refuses writes")
                        : Status::ok();
      }
      request.resume = true;
      if (!result.plan.removed.empty() || result.reason == "no_such_node") request.lost.clear();
      if (is_interrupted) {
        crash(id);
        MR_RETURN_IF_ERROR(node(id).start());
      }
      pass_a_moment();
    }
    std::string groups;
    for (const GroupId group : result.plan.unavailable) groups += " " + to_string(group);
    return violation("STUCK in the recovery: " + result.status.to_string() + groups);
  }

  /// Each node loses its power once more, possibly while it sets its copies aside.
  Status return_as_members(const std::vector<NodeId>& lost) {
    for (const NodeId id : lost) {
      MR_RETURN_IF_ERROR(node(id).start());
      node(id).disk().crash_after(node(id).disk().operation_count() + random_.below(200));
    }
    MR_RETURN_IF_ERROR(settle(ids_));
    for (const NodeId id : lost) node(id).disk().crash_after(UINT64_MAX);
    return Status::ok();
  }

  /// A node that was given up returns and leaves. The operator reads its disk, and then wipes it.
  Status salvage(NodeId id, Keys& keys) {
    MR_RETURN_IF_ERROR(node(id).start());
    MR_RETURN_IF_ERROR(wait("a lost node leaves", [&] { return node(id).removed(); }));
    node(id).stop();
    node(id).set_join({});
    node(id).set_port(kRaftPort + 1);  // The -join lists of the survivors name its usual address.
    MR_RETURN_IF_ERROR(node(id).start(/*forces_new_cluster=*/true));
    MR_RETURN_IF_ERROR(wait("a lost node is a new cluster", [&] { return node(id).ready(); }));
    pass(env::kSecond);
    MR_RETURN_IF_ERROR(read_node(id, keys, keys));
    crash(id);
    node(id).wipe();
    node(id).set_port(kRaftPort);
    node(id).set_join(ids_);
    return Status::ok();
  }

  Status read_node(NodeId id, Keys& in_replicas, Keys& in_copies) {
    for (const host::ReplicaStatus& replica : replicas_of(id)) {
      if (replica.group == registry::kRegistryGroup) continue;
      MR_RETURN_IF_ERROR(call<Status>(id, [&](auto&, auto done) {
        node(id).host().inspect(replica.group, [&, done](const host::ReadPermit& permit) {
          done(permit.status ? add_keys(**permit.state_machine->snapshot(), in_replicas)
                             : Status::ok());
        });
      }));
    }
    cluster::SetAsideStore& store = node(id).controller().set_aside();
    for (const std::string& copy : store.ids_after("", SIZE_MAX)) {
      const auto opened = store.open(copy);
      if (!opened) return opened.status();
      MR_RETURN_IF_ERROR(add_keys(*opened->state, in_copies));
    }
    return Status::ok();
  }

  Status check_writes(Keys kept) {
    pass(env::kSecond);
    Keys live;
    for (const NodeId id : ids_) MR_RETURN_IF_ERROR(read_node(id, live, kept));
    for (const std::string& key : acknowledged_) {
      if (!live.contains(key) && !kept.contains(key)) return violation("LOST: no copy has " + key);
    }
    rescued_ += std::erase_if(acknowledged_, [&](const auto& key) { return !live.contains(key); });
    return Status::ok();
  }

  env::SimScheduler scheduler_;
  env::SimNetwork network_;
  Prng random_;
  const bool has_rivals_;
  NodeWatch watch_;
  std::vector<NodeId> ids_;
  std::map<NodeId, std::unique_ptr<SimNode>> nodes_;
  uint64_t last_group_ = 1;
  uint64_t writes_ = 0;
  Keys acknowledged_;
  size_t rescued_ = 0;
};

TEST(LostMajorities, AfterEachRecovery_AllGroupsServe_AndEveryAcknowledgedWriteHasACopy) {
  const char* replay = std::getenv("MULTIRAFT_RECOVERY_REPLAY");
  const char* seeds = std::getenv("MULTIRAFT_RECOVERY_SEEDS");
  const uint64_t first = replay ? std::stoull(replay) : 1;
  const uint64_t last = replay ? first : seeds ? std::stoull(seeds) : 10;
  size_t rescued = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    Disasters disasters(seed, replay != nullptr);
    const Status status = disasters.run();
    EXPECT_TRUE(status.is_ok()) << status.message() << "\nMULTIRAFT_RECOVERY_REPLAY=" << seed;
    rescued += disasters.rescued();
  }
  EXPECT_TRUE(replay || rescued > 0) << "no recovery has continued from an older copy";
}

TEST(LostMajorities, NewestCopyIsBeingInstalled_TheRecoveryWaitsForIt) {
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    const Status status = Disasters(seed, /*traces=*/false).run_during_an_installation();
    EXPECT_TRUE(status.is_ok()) << status.message() << ", seed " << seed;
  }
}

}  // namespace
}  // namespace multiraft::sim
