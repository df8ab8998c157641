#include "upkeep/state_comparer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "kv/command.h"
#include "registry/command.h"
#include "registry/replica_trust.h"
#include "upkeep/verdict.h"

namespace multiraft::upkeep {
namespace {

/// Bytes that are read before the clock is checked again.
constexpr size_t kStepBytes = 1 * limits::kMiB;
/// States that may wait to be read: each one keeps old versions of keys in the engine.
constexpr size_t kStatesWaitingMax = 8;
/// The first comparisons after a start begin after the interval divided by this number.
constexpr int64_t kFirstPart = 24;
/// How often the registry is asked for groups in doubt.
constexpr int64_t kDoubtsLookNs = env::kSecond;
/// A dispute is reported once the voters that could decide it have been unreachable for
/// kArbiterSilenceNs, or have not decided it within kDisputePatienceNs.
constexpr int64_t kArbiterSilenceNs = 3 * env::kSecond;
constexpr int64_t kDisputePatienceNs = 60 * env::kSecond;

std::string names_of(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (size_t i = 0; i < nodes.size(); ++i) text += (i == 0 ? "" : ", ") + to_string(nodes[i]);
  return text;
}

std::string difference_text(GroupId group, LogIndex checkpoint, const Verdict& verdict) {
  const std::string where = "group " + to_string(group) + " at index " + to_string(checkpoint);
  if (verdict.majority) {
    return where + ": the state of " + names_of(verdict.differ) +
           " differs from that of the majority; multiraftctl health says what happens next";
  }
  return where + ": the states of " + names_of(verdict.differ) +
         " differ or are damaged, and no majority agrees; see \"Replicas that differ\" in "
         "docs/operate/failures.md";
}

}  // namespace

StateComparer::StateComparer(StateComparerOptions options)
    : options_(std::move(options)), doubted_(options_.node, options_.interval_ns) {}

void StateComparer::start(host::NodeHost& host, const env::Clock& clock) {
  MR_ASSERT_MSG(!running_, "started twice");
  MR_ASSERT(options_.bytes_per_second > 0);
  host_ = &host;
  clock_ = &clock;
  executor_ = &host.executor(0);
  running_ = true;
  post([this] {
    after(options_.interval_ns / kFirstPart, [this] { compare_all(); });
    look_for_doubts();
  });
}

void StateComparer::stop() {
  if (!running_.exchange(false)) return;
  executor_->run_and_wait([this] {
    lifetime_.end();
    waiting_.clear();
    reading_.reset();
  });
}

void StateComparer::post(Task task) {
  if (running_) executor_->post(if_alive(lifetime_, std::move(task)));
}

void StateComparer::after(int64_t delay_ns, Task task) {
  executor_->run_at(clock_->now() + delay_ns, if_alive(lifetime_, std::move(task)));
}

void StateComparer::write(GroupId group, SharedBytes command,
                          Callback<void(host::WriteResult)> done) {
  host_->write(group, std::move(command), *executor_, if_alive(lifetime_, std::move(done)));
}

/// Without the feature, the registry cannot record what a comparison finds.
bool StateComparer::is_enabled() const {
  return !options_.registry ||
         has_feature(options_.registry()->cluster_version(), Feature::kComparisons);
}

void StateComparer::look_for_doubts() {
  after(kDoubtsLookNs, [this] { look_for_doubts(); });
  for (const GroupId group : std::exchange(disputes_, {})) judge_soon(group);
  if (!options_.registry) return;
  hand_over_if_wrong();
  for (SharedBytes& command : std::exchange(unrecorded_, {})) propose_result(std::move(command));
  for (const GroupId group : std::exchange(unrecorded_copies_, {})) record_copy(group);
  if (proposing_ || !due_.empty() || reading_ || !waiting_.empty()) return;
  for (const GroupId group : doubted_.due(*options_.registry(), clock_->now())) {
    due_.push_back(group);
  }
  propose_next();
}

/// The results of writes come from the leader's state, so a replica that may be wrong must not
/// lead, even while it cannot be replaced.
void StateComparer::hand_over_if_wrong() {
  const auto view = options_.registry();
  if (view->differing_count() == 0) return;
  view->for_each_group([&](const registry::GroupRecord& group) {
    if (registry::trust_in(*view, group.id, options_.node) != registry::ReplicaTrust::kWrong)
      return;
    std::vector<ReplicaId> heirs;
    for (const registry::MemberRecord& m : group.members) {
      if (m.voter && m.confirmed && !m.leaving && !m.is_suspect &&
          host_->transport().contact(m.replica.node()).alive(clock_->now(), kArbiterSilenceNs)) {
        heirs.push_back(m.replica);
      }
    }
    if (heirs.empty()) return;
    auto transfer = [this, id = group.id, heirs](const auto& status) {
      if (!status || status->raft.soft_state.role != raft::Role::kLeader) return;
      const auto heir = std::ranges::find_if(heirs, [&](ReplicaId each) {
        return !std::ranges::contains(status->paused_successors, each);
      });
      if (heir != heirs.end()) host_->transfer_leadership(id, *heir);
    };
    host_->status(group.id, *executor_, if_alive(lifetime_, transfer));
  });
}

void StateComparer::compare_all() {
  after(options_.interval_ns, [this] { compare_all(); });
  if (!is_enabled()) return;
  const auto listed = [this](const std::vector<host::ReplicaStatus>& replicas) {
    due_.clear();
    repeated_.clear();
    for (const host::ReplicaStatus& replica : replicas) {
      // Group 0 is the registry, not a key-value store.
      const bool leads = replica.raft.soft_state.role == raft::Role::kLeader;
      if (leads && replica.group) due_.push_back(replica.group);
    }
    propose_next();
  };
  host_->list(*executor_, if_alive(lifetime_, listed));
}

/// Handles one group after the other: the next one when this node has read the last state.
void StateComparer::propose_next() {
  if (proposing_ || due_.empty() || reading_ || !waiting_.empty()) return;
  const GroupId group = due_.front();
  due_.pop_front();
  proposing_ = true;
  // The members are noted before the checkpoint is proposed. The registry acts on the result only
  // if they are still the same, so a replica is never replaced for the hash of its predecessor.
  std::optional<registry::RecordComparison> result;
  if (const auto view = options_.registry ? options_.registry() : nullptr) {
    if (const registry::GroupRecord* known = view->group(group)) result = comparison_of(*known);
  }
  write(group, kv::encode_checkpoint(),
        [this, group, result = std::move(result)](const host::WriteResult& written) {
          MR_ASSERT(proposing_);
          proposing_ = false;
          if (written.status && result) own_[group] = {written.index, *result};
          propose_next();
        });
}

void StateComparer::take(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state) {
  // A replica that was just copied from another one would only repeat its hash, and could give a
  // wrong state the majority. It does not vote until the registry knows that it is a copy.
  if (!is_enabled() || new_copies_.contains(group)) return;
  MR_ASSERT(waiting_.size() <= kStatesWaitingMax);
  if (waiting_.size() == limit_of("states to compare", kStatesWaitingMax)) {
    // This node asks for another checkpoint when it has time for it. Only once per round, because
    // that one may find other members busy in turn.
    if (repeated_.insert(group).second) due_.push_back(group);
    return;
  }
  std::erase(due_, group);
  waiting_.push_back({group, index, std::move(state)});
  read_next();
}

void StateComparer::read_next() {
  if (reading_ || waiting_.empty()) return;
  reading_ = std::move(waiting_.front());
  waiting_.pop_front();
  read_step();
}

void StateComparer::read_step() {
  MR_ASSERT(reading_.has_value());
  MR_ASSERT_MSG(reading_->hash != nullptr, "two steps of one hash at a time");
  auto step = [this, hash = std::move(reading_->hash)]() mutable {
    Result<std::optional<uint64_t>> result = hash->step(kStepBytes);
    post([this, hash = std::move(hash), result = std::move(result)]() mutable {
      reading_->hash = std::move(hash);
      finish(std::move(result));
    });
  };
  host_->pool().post(env::BlockingPool::Lane::kBulk, std::move(step));
}

void StateComparer::finish(Result<std::optional<uint64_t>> hash) {
  MR_ASSERT(reading_.has_value());
  if (hash && !*hash) {
    const auto pause_ns =
        static_cast<int64_t>(kStepBytes * env::kSecond / options_.bytes_per_second);
    return after(pause_ns, [this] { read_step(); });
  }
  const State done = std::move(*reading_);
  reading_.reset();
  doubted_.was_read(done.group, clock_->now());
  // Errors other than corruption are temporary and say nothing about the state, so they are not
  // reported.
  if (hash || hash.status().code() == StatusCode::kCorruption) {
    const uint64_t reported = hash ? **hash : kDamagedState;
    write(done.group, kv::encode_report({done.index, options_.node, reported}), [](const auto&) {});
  }
  read_next();
  propose_next();
}

void StateComparer::note(GroupId group, const kv::StateReport& report) {
  if (!is_enabled()) return;
  Comparison& comparison = comparisons_[group];
  // Hashes are comparable only at the same checkpoint, and only the newest one is tracked.
  if (report.checkpoint < comparison.checkpoint) return;
  if (report.checkpoint > comparison.checkpoint) comparison = {report.checkpoint, {}};
  comparison.hashes[report.node] = report.hash;
  judge_soon(group);
}

void StateComparer::judge_soon(GroupId group) {
  host_->status(group, *executor_, if_alive(lifetime_, [this, group](const auto& status) {
                  if (status) judge_group(group, status->raft.conf_state);
                }));
}

void StateComparer::judge_group(GroupId group, const raft::ConfState& conf) {
  const auto it = comparisons_.find(group);
  if (it == comparisons_.end()) return;
  Comparison& comparison = it->second;
  const Verdict verdict = judge(comparison.hashes, conf);
  if (verdict.differ.size() > comparison.named) {
    if (!std::exchange(comparison.is_counted, true)) ++different_;
    comparison.named = verdict.differ.size();
    options_.on_difference(difference_text(group, comparison.checkpoint, verdict));
    record(group, comparison, verdict);
  } else if (verdict.complete && verdict.differ.empty()) {
    ++equal_;
    record(group, comparison, verdict);
  } else if (verdict.disputed && !comparison.is_counted) {
    report_dispute(group, comparison, conf);
  } else if (verdict.majority && options_.registry) {
    // The members that agree need not wait for one that is down before they are trusted again.
    const auto view = options_.registry();
    const registry::GroupRecord* const known = view->group(group);
    if (known && registry::has_suspect_source(*known)) record(group, comparison, verdict);
  }
  if (verdict.complete) comparisons_.erase(it);
}

/// Records a difference without naming a replica. If a missing member returns, a later comparison
/// finds the majority, and no operator is needed.
void StateComparer::report_dispute(GroupId group, Comparison& comparison,
                                   const raft::ConfState& conf) {
  const env::MonotonicTime now = clock_->now();
  if (!comparison.disputed_since) comparison.disputed_since = now;
  const bool awaits_voter = std::ranges::any_of(conf.voters, [&](ReplicaId voter) {
    if (comparison.hashes.contains(voter.node())) return false;
    return voter.node() == options_.node ||
           host_->transport().contact(voter.node()).alive(now, kArbiterSilenceNs);
  });
  if (awaits_voter && now - *comparison.disputed_since < kDisputePatienceNs) {
    disputes_.insert(group);
    return;
  }
  comparison.is_counted = true;
  ++different_;
  std::vector<NodeId> nodes;
  for (const auto& [node, hash] : comparison.hashes) nodes.push_back(node);
  options_.on_difference("group " + to_string(group) + " at index " +
                         to_string(comparison.checkpoint) + ": the states of " + names_of(nodes) +
                         " differ or are damaged, and the members that could decide have not "
                         "reported; multiraftctl health says what to do");
  const auto own = own_.find(group);
  if (own == own_.end() || own->second.checkpoint != comparison.checkpoint) return;
  registry::RecordComparison result = own->second.result;
  result.agreement = registry::Agreement::kMinorityDiffers;
  // A member that cannot read its state contradicts nobody.
  std::set<uint64_t> states;
  for (const auto& [node, hash] : comparison.hashes) states.insert(hash);
  states.erase(kDamagedState);
  if (states.size() == 1) result.agreeing = agreeing(result.members, comparison, {});
  propose_result(registry::encode_command(result));
}

std::vector<ReplicaId> StateComparer::agreeing(const std::vector<ReplicaId>& members,
                                               const Comparison& comparison,
                                               const Verdict& verdict) const {
  if (!has_feature(options_.registry()->cluster_version(), Feature::kSuspectReplicas)) return {};
  std::vector<ReplicaId> found = members;
  std::erase_if(found, [&](ReplicaId member) {
    const auto report = comparison.hashes.find(member.node());
    return report == comparison.hashes.end() || report->second == kDamagedState ||
           std::ranges::contains(verdict.differ, member.node());
  });
  return found;
}

void StateComparer::record(GroupId group, const Comparison& comparison, const Verdict& verdict) {
  MR_ASSERT(verdict.known());
  // Only the process that proposed the checkpoint knows which replicas the reports come from.
  // Reports that are applied again after a restart are therefore never recorded.
  const auto own = own_.find(group);
  if (own == own_.end() || own->second.checkpoint != comparison.checkpoint) return;
  registry::RecordComparison result = own->second.result;
  if (verdict.complete) own_.erase(own);
  if (verdict.complete && verdict.differ.empty()) {
    const auto view = options_.registry();
    const registry::GroupRecord* known = view->group(group);
    if (!known) return;
    const bool has_copies = std::ranges::any_of(known->members, &registry::MemberRecord::is_copy);
    if (known->agreement == registry::Agreement::kEqual && !has_copies) return;
  } else if (verdict.majority) {
    result.agreement = registry::Agreement::kMinorityDiffers;
    result.agreeing = agreeing(result.members, comparison, verdict);
    for (const ReplicaId member : result.members) {
      if (std::ranges::count(verdict.differ, member.node()) == 0) continue;
      result.differing.push_back(member);
      if (comparison.hashes.at(member.node()) == kDamagedState) ++result.damaged;
    }
  } else {
    result.agreement = registry::Agreement::kNoMajority;
  }
  propose_result(registry::encode_command(result));
}

void StateComparer::record_copy(GroupId group) {
  if (!options_.registry || !is_enabled()) return;
  new_copies_.insert(group);
  const SharedBytes command = registry::encode_command(registry::RecordCopy{group, options_.node});
  write(registry::kRegistryGroup, command, [this, group](const host::WriteResult& written) {
    if (written.status) {
      new_copies_.erase(group);
    } else if (std::ranges::count(unrecorded_copies_, group) == 0) {
      unrecorded_copies_.push_back(group);
    }
  });
}

/// Repeats it until group 0 has it: a difference must not wait for the next round.
void StateComparer::propose_result(SharedBytes command) {
  write(registry::kRegistryGroup, command, [this, command](const host::WriteResult& written) {
    if (!written.status) unrecorded_.push_back(command);
  });
}

void StateComparer::on_checkpoint(GroupId group, LogIndex index,
                                  std::unique_ptr<kv::StateHash> state) {
  post([this, group, index, state = std::move(state)]() mutable {
    take(group, index, std::move(state));
  });
}

void StateComparer::on_copied(GroupId group) {
  post([this, group] { record_copy(group); });
}

void StateComparer::on_report(GroupId group, const kv::StateReport& report) {
  post([this, group, report] { note(group, report); });
}

}  // namespace multiraft::upkeep
