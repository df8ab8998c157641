#include "upkeep/state_comparer.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "kv/command.h"
#include "registry/command.h"
#include "upkeep/doubted_groups.h"
#include "upkeep/verdict.h"

namespace multiraft::upkeep {
namespace {

/// Bytes that are read before the clock is checked again.
constexpr size_t kStepBytes = 1 * limits::kMiB;
/// States that may wait to be read: each one keeps old versions of keys in the engine.
constexpr size_t kStatesWaitingMax = 8;
/// After its start a process waits only this part of the interval for the first comparisons.
constexpr int64_t kFirstPart = 24;
/// How often the registry is asked for groups in doubt.
constexpr int64_t kDoubtsLookNs = env::kSecond;
/// A dispute is reported when the members that would decide it are silent for the first time, or
/// have not decided it after the second.
constexpr int64_t kArbiterSilenceNs = 3 * env::kSecond;
constexpr int64_t kDisputePatienceNs = 60 * env::kSecond;

std::string names_of(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (size_t i = 0; i < nodes.size(); ++i) text += (i == 0 ? "" : ", ") + to_string(nodes[i]);
  return text;
}

/// The hashes of all members of a group for one checkpoint.
struct Comparison {
  LogIndex checkpoint;
  std::map<NodeId, uint64_t> hashes;
  size_t named = 0;         ///< How many members were reported as different.
  bool is_counted = false;  ///< As different.
  std::optional<env::MonotonicTime> disputed_since = {};
};

/// A comparison that this process has begun, so it knows which replicas the reports come from.
/// Reports only name nodes, and those of earlier replicas are applied again after a restart.
struct OwnComparison {
  LogIndex checkpoint;
  registry::RecordComparison result;
};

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

/// The object that callbacks keep alive. After stop() they do nothing. Used on the executor's
/// thread, except for start(), stop(), inbox() and the counters.
class StateComparer::Work : public std::enable_shared_from_this<Work> {
 public:
  explicit Work(StateComparerOptions options)
      : options_(std::move(options)), doubted_(options_.node, options_.interval_ns) {}

  void start(host::NodeHost& host, const env::Clock& clock) {
    host_ = &host;
    clock_ = &clock;
    executor_ = &host.executor(0);
    inbox_ = executor_;
    executor_->post([self = shared_from_this()] {
      self->compare_all_at(self->clock_->now() + self->options_.interval_ns / kFirstPart);
      self->look_for_doubts();
    });
  }
  void stop() {
    if (inbox_.exchange(nullptr) == nullptr) return;
    executor_->run_and_wait([this] {
      stopped_ = true;
      if (timer_ != 0) executor_->cancel(timer_);
      if (pace_timer_ != 0) executor_->cancel(pace_timer_);
      if (doubts_timer_ != 0) executor_->cancel(doubts_timer_);
      waiting_.clear();
      reading_.reset();
    });
  }
  /// Receives the reports of engines. Null before start() and after stop().
  env::Executor* inbox() const { return inbox_; }

  void take(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state);
  void note(GroupId group, const kv::StateReport& report);
  void record_copy(GroupId group);

  std::atomic<uint64_t> equal{0};
  std::atomic<uint64_t> different{0};

 private:
  struct State {
    GroupId group;
    LogIndex index;
    std::unique_ptr<kv::StateHash> hash;
  };

  bool is_enabled() const;
  void look_for_doubts();
  void compare_all_at(env::MonotonicTime when);
  void compare_all();
  void propose_next();
  void read_next();
  void read_step();
  void finish(Result<std::optional<uint64_t>> hash);
  void judge_soon(GroupId group);
  void judge_group(GroupId group, const raft::ConfState& conf);
  void report_dispute(GroupId group, Comparison& comparison, const raft::ConfState& conf);
  void record(GroupId group, const Comparison& comparison, const Verdict& verdict);
  void propose_result(SharedBytes command);

  const StateComparerOptions options_;
  host::NodeHost* host_ = nullptr;
  const env::Clock* clock_ = nullptr;
  env::Executor* executor_ = nullptr;
  std::atomic<env::Executor*> inbox_{nullptr};
  bool stopped_ = false;
  env::TimerId timer_ = 0;
  env::TimerId pace_timer_ = 0;
  env::TimerId doubts_timer_ = 0;
  DoubtedGroups doubted_;
  std::deque<GroupId> due_;     ///< Still without a checkpoint.
  std::set<GroupId> repeated_;  ///< In this round.
  bool proposing_ = false;
  std::deque<State> waiting_;
  std::optional<State> reading_;  ///< The pool has its hash during a step.
  absl::flat_hash_map<GroupId, Comparison> comparisons_;
  absl::flat_hash_map<GroupId, OwnComparison> own_;
  std::set<GroupId> disputes_;  ///< Not reported yet, because a member may soon decide them.
  std::vector<SharedBytes> unrecorded_;  ///< Results that group 0 could not take.
  /// Copies that the registry does not know yet. They report no hash, which would count as a vote.
  std::set<GroupId> new_copies_;
  std::vector<GroupId> unrecorded_copies_;
};

/// Older programs hash other rows, and would see a difference in every group.
bool StateComparer::Work::is_enabled() const {
  return !options_.registry ||
         options_.registry()->cluster_version() >= registry::kComparisonsVersion;
}

void StateComparer::Work::look_for_doubts() {
  if (stopped_) return;
  doubts_timer_ = executor_->run_at(clock_->now() + kDoubtsLookNs,
                                    [self = shared_from_this()] { self->look_for_doubts(); });
  for (const GroupId group : std::exchange(disputes_, {})) judge_soon(group);
  if (!options_.registry) return;
  for (SharedBytes& command : std::exchange(unrecorded_, {})) propose_result(std::move(command));
  for (const GroupId group : std::exchange(unrecorded_copies_, {})) record_copy(group);
  if (proposing_ || !due_.empty() || reading_ || !waiting_.empty()) return;
  for (const GroupId group : doubted_.due(*options_.registry(), clock_->now())) {
    due_.push_back(group);
  }
  propose_next();
}

void StateComparer::Work::compare_all_at(env::MonotonicTime when) {
  if (stopped_) return;
  timer_ = executor_->run_at(when, [self = shared_from_this()] { self->compare_all(); });
}

void StateComparer::Work::compare_all() {
  if (stopped_) return;
  compare_all_at(clock_->now() + options_.interval_ns);
  if (!is_enabled()) return;
  host_->list(*executor_,
              [self = shared_from_this()](const std::vector<host::ReplicaStatus>& replicas) {
                if (self->stopped_) return;
                self->due_.clear();
                self->repeated_.clear();
                for (const host::ReplicaStatus& replica : replicas) {
                  // Group 0 is the registry, not a key-value store.
                  const bool leads = replica.raft.soft_state.role == raft::Role::kLeader;
                  if (leads && replica.group) self->due_.push_back(replica.group);
                }
                self->propose_next();
              });
}

/// Handles one group after the other: the next one when this node has read the last state.
void StateComparer::Work::propose_next() {
  if (stopped_ || proposing_ || due_.empty() || reading_ || !waiting_.empty()) return;
  const GroupId group = due_.front();
  due_.pop_front();
  proposing_ = true;
  std::optional<registry::RecordComparison> result;
  if (const auto view = options_.registry ? options_.registry() : nullptr) {
    if (const registry::GroupRecord* known = view->group(group)) result = comparison_of(*known);
  }
  host_->write(group, kv::encode_checkpoint(), *executor_,
               [self = shared_from_this(), group,
                result = std::move(result)](const host::WriteResult& written) {
                 self->proposing_ = false;
                 if (written.status && result) self->own_[group] = {written.index, *result};
                 self->propose_next();
               });
}

void StateComparer::Work::take(GroupId group, LogIndex index,
                               std::unique_ptr<kv::StateHash> state) {
  if (stopped_ || !is_enabled() || new_copies_.contains(group)) return;
  if (waiting_.size() == kStatesWaitingMax) {
    // This node asks for another checkpoint when it has time for it. Only once per round, because
    // that one may find other members busy in turn.
    if (repeated_.insert(group).second) due_.push_back(group);
    return;
  }
  std::erase(due_, group);
  waiting_.push_back({group, index, std::move(state)});
  read_next();
}

void StateComparer::Work::read_next() {
  if (stopped_ || reading_ || waiting_.empty()) return;
  reading_ = std::move(waiting_.front());
  waiting_.pop_front();
  read_step();
}

void StateComparer::Work::read_step() {
  if (stopped_) return;
  pace_timer_ = 0;
  host_->pool().post(
      env::BlockingPool::Lane::kBulk, [self = shared_from_this(), hash = std::move(reading_->hash),
                                       executor = executor_]() mutable {
        Result<std::optional<uint64_t>> step = hash->step(kStepBytes);
        executor->post([self, hash = std::move(hash), step = std::move(step)]() mutable {
          if (self->stopped_) return;
          self->reading_->hash = std::move(hash);
          self->finish(std::move(step));
        });
      });
}

void StateComparer::Work::finish(Result<std::optional<uint64_t>> hash) {
  if (hash && !*hash) {
    const auto pause_ns =
        static_cast<int64_t>(kStepBytes * env::kSecond / options_.bytes_per_second);
    pace_timer_ = executor_->run_at(clock_->now() + pause_ns,
                                    [self = shared_from_this()] { self->read_step(); });
    return;
  }
  const State done = std::move(*reading_);
  reading_.reset();
  doubted_.was_read(done.group, clock_->now());
  // Other errors pass, and say nothing about the state.
  if (hash || hash.status().code() == StatusCode::kCorruption) {
    const uint64_t reported = hash ? **hash : kDamagedState;
    host_->write(done.group, kv::encode_report({done.index, options_.node, reported}), *executor_,
                 [](const host::WriteResult&) {});
  }
  read_next();
  propose_next();
}

void StateComparer::Work::note(GroupId group, const kv::StateReport& report) {
  if (stopped_ || !is_enabled()) return;
  Comparison& comparison = comparisons_[group];
  if (report.checkpoint < comparison.checkpoint) return;
  if (report.checkpoint > comparison.checkpoint) comparison = {report.checkpoint, {}};
  comparison.hashes[report.node] = report.hash;
  judge_soon(group);
}

void StateComparer::Work::judge_soon(GroupId group) {
  host_->status(group, *executor_,
                [self = shared_from_this(), group](const Result<host::ReplicaStatus>& status) {
                  if (status) self->judge_group(group, status->raft.conf_state);
                });
}

void StateComparer::Work::judge_group(GroupId group, const raft::ConfState& conf) {
  const auto it = comparisons_.find(group);
  if (stopped_ || it == comparisons_.end()) return;
  Comparison& comparison = it->second;
  const Verdict verdict = judge(comparison.hashes, conf);
  if (verdict.differ.size() > comparison.named) {
    if (!std::exchange(comparison.is_counted, true)) ++different;
    comparison.named = verdict.differ.size();
    options_.on_difference(difference_text(group, comparison.checkpoint, verdict));
    record(group, comparison, verdict);
  } else if (verdict.complete && verdict.differ.empty()) {
    ++equal;
    record(group, comparison, verdict);
  } else if (verdict.disputed && !comparison.is_counted) {
    report_dispute(group, comparison, conf);
  }
  if (verdict.complete) comparisons_.erase(it);
}

/// Records a difference without naming a replica. If a missing member returns, a later comparison
/// finds the majority, and no operator is needed.
void StateComparer::Work::report_dispute(GroupId group, Comparison& comparison,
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
  ++different;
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
  propose_result(registry::encode_command(result));
}

void StateComparer::Work::record(GroupId group, const Comparison& comparison,
                                 const Verdict& verdict) {
  const auto own = own_.find(group);
  if (own == own_.end() || own->second.checkpoint != comparison.checkpoint) return;
  registry::RecordComparison result = own->second.result;
  if (verdict.complete) own_.erase(own);
  if (verdict.differ.empty()) {
    const auto view = options_.registry();
    const registry::GroupRecord* known = view->group(group);
    if (!known) return;
    const bool has_copies = std::ranges::any_of(known->members, &registry::MemberRecord::is_copy);
    if (known->agreement == registry::Agreement::kEqual && !has_copies) return;
  } else if (verdict.majority) {
    result.agreement = registry::Agreement::kMinorityDiffers;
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

void StateComparer::Work::record_copy(GroupId group) {
  if (stopped_ || !options_.registry || !is_enabled()) return;
  new_copies_.insert(group);
  host_->write(registry::kRegistryGroup,
               registry::encode_command(registry::RecordCopy{group, options_.node}), *executor_,
               [self = shared_from_this(), group](const host::WriteResult& written) {
                 if (written.status) {
                   self->new_copies_.erase(group);
                 } else if (std::ranges::count(self->unrecorded_copies_, group) == 0) {
                   self->unrecorded_copies_.push_back(group);
                 }
               });
}

/// Repeats it until group 0 has it: a difference must not wait for the next round.
void StateComparer::Work::propose_result(SharedBytes command) {
  if (stopped_) return;
  host_->write(registry::kRegistryGroup, command, *executor_,
               [self = shared_from_this(), command](const host::WriteResult& written) {
                 if (!self->stopped_ && !written.status) self->unrecorded_.push_back(command);
               });
}

StateComparer::StateComparer(StateComparerOptions options)
    : work_(std::make_shared<Work>(std::move(options))) {}

StateComparer::~StateComparer() { stop(); }

void StateComparer::start(host::NodeHost& host, const env::Clock& clock) {
  work_->start(host, clock);
}

void StateComparer::stop() { work_->stop(); }

uint64_t StateComparer::equal() const { return work_->equal; }
uint64_t StateComparer::different() const { return work_->different; }

void StateComparer::on_checkpoint(GroupId group, LogIndex index,
                                  std::unique_ptr<kv::StateHash> state) {
  env::Executor* executor = work_->inbox();
  if (executor == nullptr) return;
  executor->post([work = work_, group, index, state = std::move(state)]() mutable {
    work->take(group, index, std::move(state));
  });
}

void StateComparer::on_copied(GroupId group) {
  env::Executor* executor = work_->inbox();
  if (executor == nullptr) return;
  executor->post([work = work_, group] { work->record_copy(group); });
}

void StateComparer::on_report(GroupId group, const kv::StateReport& report) {
  env::Executor* executor = work_->inbox();
  if (executor == nullptr) return;
  executor->post([work = work_, group, report] { work->note(group, report); });
}

}  // namespace multiraft::upkeep
