#include "cluster/lifecycle/return_check.h"

#include "base/coverage.h"
#include "env/peer.h"

namespace multiraft::cluster {
namespace {

// Times in election timeouts.
/// A process that has not run for this long was suspended, and may have been given up meanwhile.
constexpr int64_t kAbsenceElections = 3;
/// Enough to hear from a leader of group 0, or to elect one.
constexpr int64_t kLeaderlessElections = 3;
/// For catching up with a leader that is known.
constexpr int64_t kCatchUpElections = 30;

/// In a larger cluster, survivors are among any such number of nodes that are spread over all ids.
constexpr size_t kNodesAskedMax = 32;

/// Once the certificates of lost nodes are revoked, a survivor's refusal is all that they hear.
bool is_of_former_registry(const Result<MembershipStatus>& verdict) {
  if (!verdict) return env::is_revoked_by_peer(verdict.status());
  return *verdict == MembershipStatus::kSuperseded || *verdict == MembershipStatus::kGivenUp;
}

bool disputes_membership(const Result<MembershipStatus>& verdict) {
  return is_of_former_registry(verdict) || (verdict && *verdict >= MembershipStatus::kRemoved);
}

}  // namespace

void ReturnCheck::start(bool returns) {
  if (returns && !addresses_.others().empty()) {
    check();
  } else {
    is_serving_ = true;
    extend();
  }
  context_.after(context_.timing.election_ns / 2, [this] { tick(); });
}

void ReturnCheck::tick() {
  context_.after(context_.timing.election_ns / 2, [this] { tick(); });
  if (!is_serving_) return;
  if (context_.now() >= serves_until_) {
    MR_COVERAGE("meta: a node that was suspended checks its replicas");
    return check();
  }
  extend();
  ask_silent_node();
}

void ReturnCheck::extend() {
  serves_until_ = context_.now() + kAbsenceElections * context_.timing.election_ns;
  std::erase_if(barred_, [&](GroupId id) { return !replicas_.is_outdated(id, *context_.view()); });
  context_.host.serve_until(serves_until_, barred_);
}

void ReturnCheck::on_replicas() {
  if (is_serving_ && !barred_.empty() && context_.now() < serves_until_) extend();
}

/// Nodes that were given up while they were cut off have a leader of group 0 among them, and the
/// survivors have no reason to call them. So they have to ask.
void ReturnCheck::ask_silent_node() {
  if (is_asking_silent_ || !context_.registry_replica) return;
  const uint32_t worker = context_.host.worker_of(registry::kRegistryGroup);
  NodeId chosen;
  for (const auto& other : addresses_.others()) {
    if (!context_.host.is_silent(worker, other.first)) continue;
    if (!chosen || (chosen <= last_asked_ && other.first > last_asked_)) chosen = other.first;
  }
  if (!chosen) return;
  last_asked_ = chosen;
  is_asking_silent_ = true;
  const ReplicaId own = context_.registry_replica;
  addresses_.ask(chosen, MembershipCheck{registry::kRegistryGroup, own},
                 context_.timing.election_ns, [this, own](const Result<MembershipStatus>& verdict) {
                   is_asking_silent_ = false;
                   if (!disputes_membership(verdict)) return;
                   removal_.on_notice(registry::kRegistryGroup, own);
                   if (is_serving_ && is_of_former_registry(verdict)) check();
                 });
}

void ReturnCheck::check() {
  is_serving_ = false;
  context_.host.serve_until(env::MonotonicTime{INT64_MIN}, {});
  ask_everybody();
}

void ReturnCheck::ask_everybody() {
  const uint64_t round = ++round_;
  if (addresses_.others().empty()) return pass();
  const ReplicaId own = context_.registry_replica;
  if (!own) return ask_again_soon();  // It is joining a group 0 that was created again.
  const std::vector<NodeId> others = addresses_.other_ids();
  const size_t step = (others.size() - 1) / kNodesAskedMax + 1;
  std::vector<NodeId> nodes;
  for (size_t i = 0; i < others.size(); i += step) nodes.push_back(others[i]);
  addresses_.ask_each(nodes, MembershipCheck{registry::kRegistryGroup, own},
                      context_.timing.election_ns,
                      [this, round, own](const Answers<Result<MembershipStatus>>& answers) {
                        if (round == round_) judge(own, answers);
                      });
}

void ReturnCheck::judge(ReplicaId asked_about, const Answers<Result<MembershipStatus>>& answers) {
  if (asked_about != context_.registry_replica) return ask_again_soon();
  bool is_disputed = false;
  bool is_former = false;
  for (const auto& answer : answers) {
    is_disputed |= disputes_membership(answer.second);
    is_former |= is_of_former_registry(answer.second);
  }
  // The watcher decides what to believe, and makes the node follow or leave.
  if (is_disputed) removal_.on_notice(registry::kRegistryGroup, asked_about);
  if (is_former) {
    MR_COVERAGE("meta: a node that returns after a recovery serves nothing");
    return ask_again_soon();
  }
  await_registry(round_, context_.now(), is_disputed);
  read_registry(round_);
}

void ReturnCheck::read_registry(uint64_t round) {
  context_.read_barrier([this, round](const Status& fresh) {
    if (round != round_) return;
    if (fresh) return pass();
    context_.after(context_.timing.heartbeat_ns, [this, round] {
      if (round == round_) read_registry(round);
    });
  });
}

void ReturnCheck::await_registry(uint64_t round, env::MonotonicTime since, bool is_disputed) {
  context_.after(context_.timing.heartbeat_ns, [this, round, since, is_disputed] {
    if (round != round_) return;
    const bool has_leader = context_.registry_state.leader != raft::kNoReplica;
    const int64_t elections = has_leader ? kCatchUpElections : kLeaderlessElections;
    if (context_.now() - since < elections * context_.timing.election_ns) {
      return await_registry(round, since, is_disputed);
    }
    // Only a leader of group 0 can refute that this node was removed.
    if (is_disputed) return ask_everybody();
    context_.log(raft::LogLevel::kWarn,
                 "group 0 does not respond: this node serves its groups without knowing whether "
                 "they were changed while it was away");
    pass();
  });
}

void ReturnCheck::ask_again_soon() {
  context_.after(context_.timing.heartbeat_ns, [this, round = round_] {
    if (round == round_) ask_everybody();
  });
}

void ReturnCheck::pass() {
  ++round_;
  is_serving_ = true;
  barred_ = replicas_.hosted_groups();
  extend();
  passed_();
}

}  // namespace multiraft::cluster
