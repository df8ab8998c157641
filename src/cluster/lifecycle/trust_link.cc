#include "cluster/lifecycle/trust_link.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "base/feature.h"
#include "cluster/common/ask.h"
#include "cluster/common/roll_call.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kTrustLookNs = env::kSecond;
constexpr size_t kNoticesPerLook = 4;
/// A change that does not concern access is required of others after at least this many looks.
constexpr int kAgingLooks = 3;
constexpr int64_t kWorkerStallMinNs = 2 * env::kSecond;
constexpr int64_t kLeaseReadNs = 5 * env::kSecond;
/// Without a leader, notices keep the leases alive, so each node gets one in this many looks.
constexpr size_t kLeaseLooks = 10;
constexpr int64_t kLeavingLeaseNs = 3 * env::kSecond;
/// The lease of a removed node has ended by then, because members send it no more notices.
constexpr int64_t kDepartureNs = kRegistryLeaseNs + 2 * env::kSecond;
constexpr size_t kDeparturesMax = 1'000;
constexpr int64_t kPollNs = 5 * env::kMillisecond;
/// Records are saved before they are enforced, which may take this long.
constexpr int64_t kEnforcementNs = 5 * env::kSecond;

RegistryMark mark_of(const registry::RegistryView& view) {
  return {static_cast<uint32_t>(view.restorations()), view.version().value};
}

bool is_on_its_way_out(const registry::RegistryView& view, NodeId node) {
  const registry::NodeRecord* record = view.node(node);
  return record == nullptr || record->state == registry::NodeState::kLeaving;
}

Status copy_is_behind() { return {StatusCode::kUnavailable, "its copy of the registry is behind"}; }
Status refusing_users() { return {StatusCode::kUnavailable, "it is behind, and refuses users"}; }

}  // namespace

TrustLink::TrustLink(NodeContext& context, const ControllerOptions& options)
    : context_(context), options_(options), next_node_(context.self.value) {
  if (!options.security) return;
  lag_ = std::make_shared<RegistryLag>(context.env.clock(),
                                       std::max(kWorkerStallMinNs, context.timing.election_ns),
                                       options.security->on_behind);
}

void TrustLink::start() {
  if (!is_secure()) return;
  watchdog_ = context_.env.start_executor("registry-lag");
  watchdog_->post([this] { watch(); });
  look();
}

void TrustLink::close() {
  if (watchdog_) watchdog_->stop();
}

/// On the watchdog's thread.
void TrustLink::watch() {
  const env::MonotonicTime now = context_.env.clock().now_since_boot();
  const bool is_alone = context_.view()->nodes().size() == 1;
  if (now >= watched_until_) lag_->note_pause();
  watched_until_ = is_alone ? env::MonotonicTime{INT64_MAX} : now + lag_->stall_ns();
  options_.security->on_watched_until(watched_until_);
  if (is_alone) {
    // The only node of a cluster cannot miss a change, because its own worker would commit it.
    lag_->renew(now);
    lag_->worker_responded();
  } else if (lag_->tick()) {
    context_.post([this] {
      lag_->worker_responded();
      note_contacts();
      if (is_confirmed_ && lag_->is_behind()) verify_notices();
    });
  }
  watchdog_->run_at(context_.now() + RegistryLag::kTickNs, [this] { watch(); });
}

/// The certificate can be replaced at any time and notices can be lost, so this runs regularly.
void TrustLink::look() {
  context_.after(kTrustLookNs, [this] { look(); });
  update();
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (!is_confirmed_ || view->empty()) return;
  require_old_changes(*view);
  // Nodes that were frozen together must not confirm each other's copies. Those whose lease has
  // ended do send notices, so that a majority that comes together again needs no leader.
  if (!lag_->is_outdated()) {
    const bool has_read = since_boot() - read_at_ < 2 * kLeaseReadNs;
    const size_t for_lease = has_read ? 0 : view->nodes().size() / kLeaseLooks + 1;
    announce(*view, std::max(kNoticesPerLook, for_lease));
  }
  verify_notices();
}

// -- Following the registry.

void TrustLink::update() {
  if (!is_secure()) return;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (view->empty()) return;
  if (!is_confirmed_) {
    lag_->apply(mark_of(*view), /*awaits_enforcement=*/false);
    return confirm();
  }
  tell_leaving_nodes(*view);
  pass_on(*view);
  report_key(*view);
  renew_lease(*view);
  end_lease_if_leaving(*view);
}

/// After a start the registry may be older than it was before, because the commit index is not
/// synced. It also lacks whatever was withdrawn while the node was down.
void TrustLink::confirm() {
  if (context_.registry_state.leader == raft::kNoReplica) return;
  if (std::exchange(is_confirming_, true)) return;
  context_.read_barrier([this, began = since_boot()](const Status& status) {
    is_confirmed_ = status.is_ok();
    if (is_confirmed_) {
      read_at_ = began;
      lag_->begin_lease(began);
      return update();
    }
    context_.after(context_.timing.heartbeat_ns, [this] {
      is_confirming_ = false;
      update();
    });
  });
}

void TrustLink::pass_on(const registry::RegistryView& view) {
  const RegistryMark mark = mark_of(view);
  const bool changes_trust = view.keys() != keys_ || view.stores() != stores_;
  const bool changes_access = changes_trust || view.users() != users_;
  keys_ = view.keys();
  stores_ = view.stores();
  users_ = view.users();
  lag_->apply(mark, changes_trust);
  if (changes_trust) {
    options_.security->on_records(view, [lag = lag_, mark] { lag->enforce(mark); });
  }
  if (!changes_access) return;
  required_ = mark;
  if (context_.leads_registry()) announce(view, view.nodes().size());
}

void TrustLink::report_key(const registry::RegistryView& view) {
  const registry::NodeRecord* self = view.node(context_.self);
  if (is_reporting_ || !self || self->uuid != context_.uuid) return;
  if (!has_feature(view.cluster_version(), Feature::kRevocations)) return;
  const std::string key = options_.security->certificate_key();
  const registry::NodeKeys* known = view.keys()->keys_of(context_.self);
  if (known && known->fingerprints.back() == key) return;
  is_reporting_ = true;
  context_.propose(registry::SetNodeKey{context_.self, context_.uuid, key}, [this](const Outcome&) {
    context_.after(context_.timing.heartbeat_ns, [this] { is_reporting_ = false; });
  });
}

/// A disk that hangs must not keep the join from continuing, where it fails with a better message.
void TrustLink::adopt_revoked_keys(std::vector<std::string> keys, Task done) {
  if (!is_secure() || keys.empty()) return done();
  const auto is_enforced = std::make_shared<std::atomic<bool>>(false);
  options_.security->on_revoked_keys(std::move(keys), [is_enforced] { *is_enforced = true; });
  poll([is_enforced] { return is_enforced->load(); }, context_.now() + kEnforcementNs,
       [done = std::move(done)](bool) mutable { done(); });
}

// -- Notices.

/// Splits and moves change the registry all the time, and a short delay of those is ordinary load.
/// They age only under a leader, because without one no copy can get the latest of them.
void TrustLink::require_old_changes(const registry::RegistryView& view) {
  const bool has_leader = context_.registry_state.leader != raft::kNoReplica;
  if (has_leader && ++aging_looks_ < kAgingLooks) return;
  if (has_leader) required_ = std::max(required_, aging_);
  aging_ = mark_of(view);
  aging_looks_ = 0;
}

/// Every node sends notices, because a node may reach others while it cannot reach the leader.
void TrustLink::announce(const registry::RegistryView& view, size_t nodes_max) {
  const std::vector<registry::NodeRecord>& nodes = view.nodes();
  for (size_t left = std::min(nodes.size(), nodes_max); left > 0; --left) {
    const NodeId node = nodes[next_node_++ % nodes.size()].id;
    if (node == context_.self) continue;
    ask_node(context_, node, RegistryNotice{required_}, kTrustLookNs, [](const auto&) {});
  }
}

void TrustLink::on_notice(NodeId from, RegistryMark mark) {
  if (!is_secure()) return;
  lag_->hear(mark);
  if (context_.view()->node(from)) notices_.record(from, since_boot());
}

/// Ends the doubt after a pause. Also, one notice from a group 0 that was wrongly created twice
/// would otherwise close the node until its next start.
void TrustLink::verify_notices() {
  if (!lag_->is_catching_up() || std::exchange(is_verifying_, true)) return;
  context_.read_barrier([this, began = context_.now()](const Status& status) {
    is_verifying_ = false;
    if (status) lag_->limit(mark_of(*context_.view()), began);
  });
}

// -- The lease.

/// A read of group 0 renews the lease. Notices from a majority of the nodes do too, because users
/// must be served while the registry has no leader. If one of those nodes had a change of access
/// that this one lacks, its notice would make this node count as behind.
void TrustLink::renew_lease(const registry::RegistryView& view) {
  const env::MonotonicTime now = since_boot();
  lag_->renew(read_at_);
  const bool is_leaving = is_on_its_way_out(view, context_.self);
  if (now - read_at_ < (is_leaving ? kTrustLookNs / 2 : kLeaseReadNs)) return;
  notices_.keep_only(registered_nodes(view));
  lag_->renew(notices_.of_majority(view.nodes().size(), now));
  if (context_.registry_state.leader == raft::kNoReplica) return;
  if (std::exchange(is_renewing_, true)) return;
  context_.read_barrier([this, now](const Status& status) {
    is_renewing_ = false;
    if (!status) return;
    read_at_ = now;
    update();
  });
}

// -- Removals.

/// A removed node cannot report that it has stopped, because its key is revoked. So the others take
/// its word that it knows of its removal, and from then on it needs constant contact with group 0.
void TrustLink::end_lease_if_leaving(const registry::RegistryView& view) {
  const env::MonotonicTime now = since_boot();
  if (!is_on_its_way_out(view, context_.self)) staying_at_ = now;
  if (now - std::max(read_at_, staying_at_) >= kLeavingLeaseNs) lag_->note_pause();
}

/// A node that has got this notice either learns that it is leaving, or counts as behind.
void TrustLink::tell_leaving_nodes(const registry::RegistryView& view) {
  for (const registry::NodeRecord& record : view.nodes()) {
    const NodeId node = record.id;
    if (record.state != registry::NodeState::kLeaving || node == context_.self) {
      leaving_.erase(node);
    } else if (leaving_.try_emplace(node, false).second) {
      ask_node(context_, node, RegistryNotice{mark_of(view)}, kTrustLookNs,
               [this, node](const auto& response) {
                 const auto found = leaving_.find(node);
                 if (found == leaving_.end()) return;
                 if (response) found->second = true;
                 if (!found->second) leaving_.erase(found);
               });
    }
  }
}

void TrustLink::note_departures(const registry::RegistryView& view) {
  const env::MonotonicTime now = context_.now();
  env::MonotonicTime all_heard_at = now;
  for (const auto& [node, heard_at] : pulses_.times()) {
    if (view.node(node)) {
      all_heard_at = std::min(all_heard_at, heard_at);
    } else if (departures_.size() < kDeparturesMax) {
      departures_[node] = {heard_at, now};
    }
  }
  // A member that has missed a removal may still count the removed node towards its majority.
  std::erase_if(departures_, [&](const auto& each) {
    const env::MonotonicTime removed_at = each.second.removed_at;
    return view.node(each.first) || (now - removed_at >= kDepartureNs && all_heard_at > removed_at);
  });
  std::erase_if(leaving_, [&](const auto& each) {
    return !view.node(each.first) && !departures_.contains(each.first);
  });
}

// -- Contacts.

/// A node without a record counts as heard now, because it may have been before this node started.
void TrustLink::note_contacts() {
  const uint32_t worker = context_.host.worker_of(registry::kRegistryGroup);
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const std::vector<NodeId> nodes = registered_nodes(*view);
  // Until then, this node may be replaying removals of long ago.
  if (is_confirmed_) note_departures(*view);
  pulses_.keep_only(nodes);
  for (const NodeId node : nodes) {
    if (node == context_.self) continue;
    if (context_.host.is_silent(worker, node) && pulses_.times().contains(node)) continue;
    pulses_.record(node, context_.now());
  }
}

Silences TrustLink::silences() {
  note_contacts();
  Silences found;
  const auto seconds_since = [this](env::MonotonicTime time) {
    return static_cast<uint32_t>((context_.now() - time) / env::kSecond);
  };
  for (const auto& [node, time] : pulses_.times()) {
    if (seconds_since(time) > 0) found.push_back({node, seconds_since(time)});
  }
  for (const auto& [node, departure] : departures_) {
    const auto told = leaving_.find(node);
    const bool knows = told != leaving_.end() && told->second;
    found.push_back({node, knows ? kKnowsOfRemoval : seconds_since(departure.heard_at)});
  }
  return found;
}

// -- Confirming a change.

bool TrustLink::is_refusing_users(const Status& failure) {
  return failure.message() == refusing_users().message();
}

void TrustLink::check_enforcement(Callback<void(Result<Silences>)> done) {
  if (is_secure() && lag_->is_behind()) {
    // The node must not admit users again when it has reached an older state than the caller's.
    lag_->note_pause();
    return done(refusing_users());
  }
  context_.read_barrier([this, done = std::move(done)](const Status& status) mutable {
    if (!status) return done(copy_is_behind());
    if (!is_secure()) return done(Silences());
    update();
    const RegistryMark mark = mark_of(*context_.view());
    poll([this, mark] { return is_confirmed_ && lag_->has_reached(mark); },
         context_.now() + kEnforcementNs,
         [this, done = std::move(done)](bool is_enforced) mutable {
           is_enforced ? done(silences()) : done(copy_is_behind());
         });
  });
}

void TrustLink::poll(Callback<bool()> condition, env::MonotonicTime deadline,
                     Callback<void(bool)> done) {
  if (condition()) return done(true);
  if (context_.now() >= deadline) return done(false);
  context_.after(kPollNs,
                 [this, deadline, again = std::move(condition), then = std::move(done)]() mutable {
                   poll(std::move(again), deadline, std::move(then));
                 });
}

}  // namespace multiraft::cluster
