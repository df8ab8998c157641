#include "cluster/ranges/range_divider.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "cluster/common/local_range.h"
#include "cluster/common/roll_call.h"
#include "cluster/members/former_leader.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "kv/reader_of.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kLookNs = 5 * env::kMillisecond;
constexpr int64_t kOrderNs = 10 * env::kSecond;
constexpr int64_t kLeaderWithinNs = 10 * env::kSecond;
/// How often the leaders of ranges compare what they know with the registry.
constexpr int64_t kLookAtAllNs = 60 * env::kSecond;
/// A client may ask for many borders; beyond it they wait for each other too long.
constexpr size_t kOrdersMax = 256;

bool is_joint(const raft::ConfState& members) {
  return !members.voters_outgoing.empty() || !members.learners_next.empty();
}

Status moved() { return {StatusCode::kConflict, "the key belongs to another range now"}; }
Status not_leading() { return {StatusCode::kNotLeader, "another node leads the range"}; }

/// The offspring's replicas as the registry has reserved them.
Offspring offspring_of(const registry::GroupRecord& record) {
  Offspring offspring{record.id, {}, {}};
  for (const registry::MemberRecord& m : record.members) {
    (m.voter ? offspring.voters : offspring.learners).push_back(m.replica);
  }
  return offspring;
}

/// True if the index lacks these borders, and no report of a split can bring them there.
bool is_index_wrong(const registry::RegistryView& view, GroupId range,
                    const kv::RangeDescriptor& truth) {
  const registry::GroupRecord* record = view.group(range);
  if (record && record->range && !record->is_reserved()) {
    const registry::RangeRecord& known = *record->range;
    const bool expected = truth.version == known.version + 1 && known.offspring &&
                          truth.last_child == known.offspring;
    return truth.version > known.version && !expected;
  }
  // Keys are never taken from another range: only its own leader knows that it has lost them.
  const registry::RangeEntry* next = view.ranges().find_from(truth.start);
  return view.ranges().size() > 0 && (!next || !span_of(truth).ends_after(next->start));
}

/// True if the range has keys that it had given away before it was recovered from an older copy.
/// The versions are equal if the registry has missed the split too, and knows only the new range.
bool has_missed_split(const registry::RegistryView& view, GroupId range,
                      const kv::RangeDescriptor& truth) {
  const registry::GroupRecord* record = view.group(range);
  if (!record || !record->range || record->is_reserved()) return false;
  const registry::RangeRecord& known = *record->range;
  return truth.version <= known.version && !known.end.empty() && truth.contains(known.end);
}

/// Its number is never given out, and its serials are below every node's floor: each member takes
/// its replica for destroyed, and drops the rows.
Offspring nobody_beside(const raft::ConfState& members) {
  Offspring nobody{GroupId(kFirstRangeGroup.value + UINT32_MAX + 1), {}, {}};
  for (const ReplicaId id : members.voters) nobody.voters.push_back(ReplicaId::make(id.node(), 0));
  for (const ReplicaId id : members.learners) {
    nobody.learners.push_back(ReplicaId::make(id.node(), 0));
  }
  std::sort(nobody.voters.begin(), nobody.voters.end());
  std::sort(nobody.learners.begin(), nobody.learners.end());
  return nobody;
}

bool has_two_on_one_node(const raft::ConfState& members) {
  std::vector<NodeId> nodes = nodes_of(members.voters);
  for (const ReplicaId id : members.learners) nodes.push_back(id.node());
  std::sort(nodes.begin(), nodes.end());
  return std::adjacent_find(nodes.begin(), nodes.end()) != nodes.end();
}

/// True while the range is being recovered, and afterwards for its former members.
bool is_superseded(const registry::RegistryView& view, GroupId range, ReplicaId leader,
                   const raft::ConfState& members) {
  const registry::GroupRecord* record = view.group(range);
  return record && (record->takeover || leads_former_group(view, range, leader, members));
}

}  // namespace

void RangeDivider::split(GroupId range, std::string key, bool is_automatic,
                         Callback<void(Status)> done) {
  Work& work = work_[range];
  if (work.orders.size() >= limit_of("split orders", kOrdersMax)) {
    return done(Status(StatusCode::kOverloaded, "too many splits of this range are waiting"));
  }
  work.orders.push_back({std::move(key), is_automatic, context_.now() + kOrderNs, std::move(done)});
  work_on(range);
}

void RangeDivider::on_leading(GroupId range) {
  work_[range].look = true;
  work_on(range);
}

void RangeDivider::on_registry(const registry::RegistryView& before,
                               const registry::RegistryView& after) {
  registry::RegistryView::for_each_change(before, after, [&](GroupId id) {
    if (!is_range_group(id)) return;
    const registry::GroupRecord* group = after.group(id);
    const registry::GroupRecord* former = before.group(id);
    if (!group || group->range->offspring || group->range->is_locked() ||
        (former && (former->range->version > group->range->version || former->range->is_locked() ||
                    (former->range->version == group->range->version &&
                     former->range->end != group->range->end)))) {
      on_leading(id);
    }
  });
}

void RangeDivider::start() {
  context_.after(kLookAtAllNs, [this] { look_at_all(); });
}

void RangeDivider::look_at_all() {
  context_.visit_replicas(
      [this](const host::ReplicaStatus& each) {
        const bool leads = each.raft.soft_state.role == raft::Role::kLeader;
        if (leads && is_range_group(each.group)) glance(each.group);
      },
      [this] { start(); });
}

void RangeDivider::glance(GroupId range) {
  read_local_range(context_, range, [this, range](const Result<LocalRange>& local) {
    if (!local) return;
    const std::shared_ptr<const registry::RegistryView> view = context_.view();
    const registry::GroupRecord* record = view->group(range);
    const bool agrees = record && record->range && !record->range->offspring &&
                        record->range->version == local->descriptor.version &&
                        record->range->end == local->descriptor.end && !local->descriptor.frozen;
    if (!agrees) on_leading(range);
  });
}

void RangeDivider::work_on(GroupId range) {
  if (!std::exchange(work_.at(range).busy, true)) next_later(range, 0);
}

void RangeDivider::next(GroupId range) {
  Work& work = work_.at(range);
  expire_orders(work);
  if (work.orders.empty() && !work.look) {
    work_.erase(range);
    merger_.forget(range);
    return;
  }
  // Set again if another look is requested while this one is in progress.
  work.look = false;
  learn(range, [this, range](const Result<Facts>& facts) {
    if (facts) return settle(range, *facts);
    const StatusCode code = facts.status().code();
    // The new leader looks at the range, and this node does if it leads again.
    if (code == StatusCode::kNotLeader || code == StatusCode::kNotFound) {
      return refuse_orders(range, facts.status());
    }
    look_again(range);
  });
}

void RangeDivider::next_later(GroupId range, int64_t after_ns) {
  context_.after(after_ns, [this, range] { next(range); });
}

void RangeDivider::look_again(GroupId range, int64_t after_ns) {
  work_.at(range).look = true;
  next_later(range, after_ns);
}

void RangeDivider::expire_orders(Work& work) {
  while (!work.orders.empty() && work.orders.front().deadline <= context_.now()) {
    Order order = std::move(work.orders.front());
    work.orders.pop_front();
    order.done(Status(StatusCode::kUnavailable,
                      "the range could not split in time: its members are changing, or the "
                      "registry does not respond"));
  }
}

void RangeDivider::refuse_orders(GroupId range, const Status& why) {
  next_later(range, 0);
  for (Order& order : std::exchange(work_.at(range).orders, {})) order.done(why);
}

/// Ends the oldest order.
void RangeDivider::finish(GroupId range, Status status) {
  next_later(range, 0);
  Work& work = work_.at(range);
  Order order = std::move(work.orders.front());
  work.orders.pop_front();
  order.done(std::move(status));
}

// -- What is known of the range.

/// While a split is in the log and not applied the range still looks whole, and a read that needs
/// no other member to be confirmed would say so.
void RangeDivider::learn(GroupId range, Callback<void(Result<Facts>)> done) {
  context_.replica_status(
      range, [this, range, done = std::move(done)](const Result<host::ReplicaStatus>& now) mutable {
        if (!now) return done(now.status());
        if (now->raft.soft_state.role != raft::Role::kLeader) return done(not_leading());
        if (now->change_pending) {
          MR_COVERAGE("cluster: a look at a range waits for what is in its log");
          return done(Status(StatusCode::kUnavailable, "a change of the range is not applied yet"));
        }
        read_descriptor(range, *now, std::move(done));
      });
}

void RangeDivider::read_descriptor(GroupId range, const host::ReplicaStatus& leader,
                                   Callback<void(Result<Facts>)> done) {
  context_.host.read(
      range, host::ReadMode::kLinearizable,
      [term = leader.raft.hard_state.term, id = leader.raft.id, members = leader.raft.conf_state,
       done = context_.guard_posted(std::move(done))](const host::ReadPermit& permit) mutable {
        Result<Facts> facts = not_leading();
        if (!permit.status) {
          facts = permit.status;
        } else if (permit.term == term && permit.leader == id) {
          const auto reader = kv::reader_of(*permit.state_machine);
          facts = Facts{term, id, std::move(members), reader->descriptor()};
        }
        done(std::move(facts));
      });
}

/// Brings the registry to what the range says of itself, then goes on with the orders.
void RangeDivider::settle(GroupId range, const Facts& facts) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(range);
  // It has not claimed its keys yet.
  if (facts.descriptor.version == 0) return look_again(range);
  if (is_superseded(*view, range, facts.leader, facts.members)) return look_again(range);
  if (const std::optional<MergeDuty> duty = merge_duty(*view, range, facts.descriptor)) {
    return merger_.step(range, *duty, facts,
                        [this, range](int64_t after_ns) { look_again(range, after_ns); });
  }
  if (is_index_wrong(*view, range, facts.descriptor)) return correct(range, facts);
  if (has_missed_split(*view, range, facts.descriptor)) return cut_back(range, facts);
  // Its parent's leader has yet to report it, or this node's registry is behind.
  if (!record || !record->range || record->is_reserved() ||
      facts.descriptor.version < record->range->version) {  // A recovery takes back a missed merge.
    return look_again(range);
  }
  // On a node that has just returned, the copy of the registry may not show a recovery yet.
  const auto unless_superseded = [&](Task act) {
    context_.read_barrier([this, range, facts, act = std::move(act)](const Status& fresh) mutable {
      if (fresh && !is_superseded(*context_.view(), range, facts.leader, facts.members))
        return act();
      look_again(range);
    });
  };
  if (facts.descriptor.version > record->range->version) {
    MR_COVERAGE("cluster: a leader reports a split that nobody has reported");
    return unless_superseded([this, range, facts] { report(range, facts); });
  }
  if (Work& work = work_.at(range); !work.orders.empty()) {
    // An order may end without using the reservation or replacing it.
    if (record->range->offspring) work.look = true;
    return begin(range, facts);
  }
  if (record->range->offspring) {
    return unless_superseded([this, range, term = facts.term] { drop(range, term); });
  }
  next_later(range, 0);
}

void RangeDivider::report(GroupId range, const Facts& facts) {
  const kv::RangeDescriptor& now = facts.descriptor;
  const registry::SplitDone split{range, now.last_child, now.end, now.version};
  context_.execute(split, [this, range](const Status& status) {
    // This node's copy of the registry may be older than the answer.
    look_again(range, status ? kLookNs : context_.timing.heartbeat_ns);
  });
}

void RangeDivider::correct(GroupId range, const Facts& facts) {
  // Usually the index is right, and only this node's copy of it is behind.
  context_.read_barrier([this, range, facts](const Status& fresh) {
    const std::shared_ptr<const registry::RegistryView> view = context_.view();
    const kv::RangeDescriptor& truth = facts.descriptor;
    if (!fresh || is_joint(facts.members) ||
        is_superseded(*view, range, facts.leader, facts.members) ||
        merge_duty(*view, range, truth) || !is_index_wrong(*view, range, truth)) {
      return look_again(range);
    }
    const registry::KnownGroup known{range,         facts.members.voters, facts.members.learners,
                                     truth.version, truth.start,          truth.end};
    context_.execute(registry::LearnGroups{{known}}, [this, range](const Status& status) {
      if (status) {
        context_.log(raft::LogLevel::kWarn,
                     "range " + to_string(range) + " has corrected its boundaries in the registry");
      }
      look_again(range, context_.timing.election_ns);
    });
  });
}

/// Only while the next range works. If that is lost, these are the last copies of its keys, and a
/// recovery gives them back to this range. Afterwards MergeDuty::kRaiseVersion does the rest.
void RangeDivider::cut_back(GroupId range, const Facts& facts) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const std::string end = view->group(range)->range->end;
  const registry::RangeEntry* neighbour = view->ranges().find(end);
  if (!neighbour || view->group(neighbour->group)->takeover || is_joint(facts.members) ||
      has_two_on_one_node(facts.members)) {
    return look_again(range);
  }
  const registry::GroupRecord& other = *view->group(neighbour->group);
  std::vector<NodeId> nodes;
  for (const registry::MemberRecord& m : other.members) nodes.push_back(m.replica.node());
  // The ranges behind the neighbour may be lost, and then these are the last copies of their keys.
  const bool reaches_further = !neighbour->end.empty() && facts.descriptor.contains(neighbour->end);
  // No copy of this range has confirmed a boundary that was inferred from the neighbour.
  const bool is_inferred = facts.descriptor.version == view->group(range)->range->version;
  const bool needs_remnant = reaches_further || is_inferred;
  ask_if_led(context_, nodes, other.id, [this, range, facts, end, needs_remnant](bool is_led) {
    if (!is_led) return look_again(range, context_.timing.election_ns);
    if (!needs_remnant) return confirm_cut(range, facts, end);
    saver_.save_remnant(range, facts.leader, [this, range, facts, end](const Status& saved) {
      if (!saved) return look_again(range, 10 * context_.timing.election_ns);
      confirm_cut(range, facts, end);
    });
  });
}

void RangeDivider::confirm_cut(GroupId range, const Facts& facts, const std::string& end) {
  context_.read_barrier([this, range, facts, end](const Status& fresh) {
    const std::shared_ptr<const registry::RegistryView> now = context_.view();
    if (!fresh || is_superseded(*now, range, facts.leader, facts.members) ||
        !has_missed_split(*now, range, facts.descriptor) || now->group(range)->range->end != end) {
      return look_again(range);
    }
    propose_cut(range, facts, end);
  });
}

void RangeDivider::propose_cut(GroupId range, const Facts& facts, const std::string& end) {
  const kv::SplitRange cut{facts.descriptor.version, end, nobody_beside(facts.members)};
  context_.host.propose_admin(
      range, facts.term, kv::encode_split(cut), context_.executor,
      context_.guard_posted<host::WriteResult>([this, range](const host::WriteResult& result) {
        if (!result.status) return look_again(range);
        if (result.result.code == static_cast<uint64_t>(kv::ResultCode::kApplied)) {
          context_.log(raft::LogLevel::kWarn,
                       "range " + to_string(range) +
                           " had missed a split, and has dropped its old copies of others' keys");
        }
        look_again(range, kLookNs);
      }));
}

void RangeDivider::drop(GroupId range, Term term) {
  MR_COVERAGE("cluster: a leader drops a reservation that was left");
  context_.propose(registry::DropReservation{range, term}, [this, range](const Outcome& outcome) {
    if (!outcome) return look_again(range);
    next_later(range, 0);
  });
}

// -- One split.

void RangeDivider::begin(GroupId range, const Facts& facts) {
  const std::string& key = work_.at(range).orders.front().key;
  if (key == facts.descriptor.start) return finish(range, Status::ok());
  if (key.empty() || !facts.descriptor.owns(key)) {
    // The order may have been carried out by another one.
    const std::shared_ptr<const registry::RegistryView> view = context_.view();
    const registry::RangeEntry* owner = view->ranges().find(key);
    return finish(range, owner && owner->start == key ? Status::ok() : moved());
  }
  if (is_joint(facts.members)) return next_later(range, context_.timing.heartbeat_ns);
  if (!std::exchange(work_.at(range).orders.front().hinted, true)) {
    // The flushes take a while, and `facts` may be outdated afterwards.
    return flush_hints_.send(facts.members, [this, range] { look_again(range, 0); });
  }
  reserve(range, facts);
}

void RangeDivider::reserve(GroupId range, const Facts& facts) {
  registry::ReserveSplit command{range,
                                 facts.descriptor.version,
                                 facts.term,
                                 facts.members.voters,
                                 facts.members.learners,
                                 work_.at(range).orders.front().is_automatic};
  // During an upgrade the boundary stays unmarked, and so counts as an operator's.
  if (registry::version_needed(command) > context_.view()->cluster_version()) {
    command.is_automatic = false;
  }
  context_.propose(command, [this, range, facts](const Outcome& outcome) {
    using registry::RegistryCode;
    // It may come to be all the same, or this node's copy of the registry is behind.
    if (!outcome || outcome->code == RegistryCode::kStaleDecision) return look_again(range);
    if (outcome->code != RegistryCode::kOk) {
      return finish(range, Status(StatusCode::kUnavailable, outcome->text));
    }
    context_.read_barrier([this, range, facts](const Status& fresh) {
      if (!fresh) return look_again(range);
      propose(range, facts);
    });
  });
}

void RangeDivider::propose(GroupId range, const Facts& facts) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(range);
  const bool ours = record && record->range && record->range->offspring_term == facts.term;
  const registry::GroupRecord* reserved = ours ? view->group(record->range->offspring) : nullptr;
  if (!reserved || is_superseded(*view, range, facts.leader, facts.members)) {
    return look_again(range);
  }
  const std::string key = work_.at(range).orders.front().key;
  const kv::SplitRange order{facts.descriptor.version, key, offspring_of(*reserved)};
  context_.log(raft::LogLevel::kInfo, "range " + to_string(range) + " is being split: range " +
                                          to_string(reserved->id) + " will hold its upper part");
  context_.host.propose_admin(
      range, facts.term, kv::encode_split(order), context_.executor,
      context_.guard_posted<host::WriteResult>(
          [this, range, split = registry::SplitDone{range, reserved->id, key, order.version + 1}](
              const host::WriteResult& result) { proposed(range, split, result); }));
}

void RangeDivider::proposed(GroupId range, const registry::SplitDone& split,
                            const host::WriteResult& result) {
  Work& work = work_.at(range);
  // Whatever has come of it: the reservation is used, or to be dropped.
  work.look = true;
  if (!result.status) {
    const StatusCode code = result.status.code();
    if (code == StatusCode::kUnknownOutcome) return finish(range, result.status);
    // The members have changed since, or another node leads: the next look finds out.
    if (code == StatusCode::kConflict || code == StatusCode::kNotLeader) {
      return next_later(range, context_.timing.heartbeat_ns);
    }
    return finish(range, Status(StatusCode::kUnavailable, result.status.message()));
  }
  if (result.result.code != static_cast<uint64_t>(kv::ResultCode::kApplied)) {
    return next_later(range, 0);
  }
  splits_.add();
  context_.propose(split, [this, range, offspring = split.offspring](const Outcome&) {
    await_leader(range, offspring, context_.now() + kLeaderWithinNs);
  });
}

void RangeDivider::await_leader(GroupId range, GroupId offspring, env::MonotonicTime deadline) {
  context_.replica_status(offspring, [this, range, offspring,
                                      deadline](const Result<host::ReplicaStatus>& status) {
    if (status && status->raft.soft_state.leader != raft::kNoReplica) {
      const int64_t took_ns = kOrderNs + (context_.now() - work_.at(range).orders.front().deadline);
      context_.log(raft::LogLevel::kInfo, "range " + to_string(range) + " was split in " +
                                              std::to_string(took_ns / env::kMillisecond) +
                                              " ms: range " + to_string(offspring) +
                                              " has a leader");
      return finish(range, Status::ok());
    }
    if (context_.now() >= deadline) {
      return finish(range, Status(StatusCode::kUnknownOutcome,
                                  "the range was split, but its upper part has no leader yet"));
    }
    context_.after(
        kLookNs, [this, range, offspring, deadline] { await_leader(range, offspring, deadline); });
  });
}

}  // namespace multiraft::cluster
