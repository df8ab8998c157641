#include "cluster/recovery/unused_group.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/checked_state.h"
#include "base/feature.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/recovery_plan.h"
#include "kv/reader_of.h"

namespace multiraft::cluster {
namespace {

using registry::kDefaultGroup;

constexpr int64_t kTakeoverElections = 10;

/// True if the log of `replica` has every committed entry.
bool is_complete(ReplicaId replica, const registry::GroupRecord* group,
                 const std::vector<ReplicaReport>& reports) {
  if (!group) return false;
  const auto find = [&](ReplicaId id) {
    return std::ranges::find(reports, id, &ReplicaReport::replica);
  };
  const auto own = find(replica);
  const auto newest = find(lossless_survivor(*group, reports));
  return own != reports.end() && newest != reports.end() && own->last_term == newest->last_term &&
         own->last_index == newest->last_index;
}

class UnusedGroupRecovery : public std::enable_shared_from_this<UnusedGroupRecovery> {
 public:
  UnusedGroupRecovery(NodeContext& context, GroupSealer& sealer, Callback<void(bool)> done)
      : context_(context), sealer_(sealer), done_(std::move(done)) {}

  /// The other nodes may reach voters that this one cannot. This node is not asked, because its
  /// read would take a whole request timeout, and the other responses would be stale by then.
  void check_majority(const std::vector<NodeId>& answered) {
    const auto view = context_.view();
    const registry::GroupRecord* group = view->group(kDefaultGroup);
    const registry::MemberRecord* member = group ? group->member_on(context_.self) : nullptr;
    if (!member) return finish(false);
    own_ = member->replica;
    std::vector<NodeId> others = answered;
    std::erase(others, context_.self);
    ask_if_led(context_, others, kDefaultGroup, [self = shared_from_this(), answered](bool is_led) {
      if (is_led) return self->decline();
      self->compare_logs(answered);
    });
  }

 private:
  enum class Step : uint8_t {
    kLookingForLeader,
    kComparingLogs,
    kCheckingLog,
    kCheckingState,
    kDeclined,  ///< One of these checks has failed.
    kAwaitingTakeover,
    kDone,
  };

  void compare_logs(const std::vector<NodeId>& answered) {
    step_.advance({Step::kLookingForLeader}, Step::kComparingLogs);
    collect_reports(context_, answered,
                    [self = shared_from_this()](const auto&, const auto& reports) {
                      const auto view = self->context_.view();
                      if (!is_complete(self->own_, view->group(kDefaultGroup), reports))
                        return self->decline();
                      self->check_log();
                    });
  }

  /// The log is read before the state, so that an entry that is applied in between is not missed.
  void check_log() {
    step_.advance({Step::kComparingLogs}, Step::kCheckingLog);
    using Entries = Result<std::vector<raft::Entry>>;
    const auto check = [self = shared_from_this()](const Entries& entries) {
      const auto is_blank = [](const raft::Entry& entry) {
        return entry.type == raft::EntryType::kNormal && entry.data.empty();
      };
      if (!entries || !std::ranges::all_of(*entries, is_blank)) return self->decline();
      self->check_state();
    };
    context_.host.unapplied_entries(kDefaultGroup, context_.executor,
                                    context_.guard_posted<Entries>(check));
  }

  void check_state() {
    step_.advance({Step::kCheckingLog}, Step::kCheckingState);
    auto decide = context_.guard_posted<bool>([self = shared_from_this()](bool is_unused) {
      if (!is_unused) return self->decline();
      self->recover();
    });
    context_.host.inspect(kDefaultGroup,
                          [decide = std::move(decide)](const host::ReadPermit& permit) mutable {
                            decide(permit.status && holds_no_data(*permit.state_machine));
                          });
  }

  /// The checks also fail if a concurrent removal has begun the recovery.
  void decline() {
    step_.advance(
        {Step::kLookingForLeader, Step::kComparingLogs, Step::kCheckingLog, Step::kCheckingState},
        Step::kDeclined);
    if (sealer_.has_sealed(own_)) return recover();
    finish(false);
  }

  void recover() {
    // A seal cannot be undone, so a new one needs all checks.
    MR_ASSERT(step_.is(Step::kCheckingState) || sealer_.has_sealed(own_));
    step_.advance({Step::kCheckingState, Step::kDeclined}, Step::kAwaitingTakeover);
    deadline_ = context_.now() + kTakeoverElections * context_.timing.election_ns;
    sealer_.seal(own_, [&context = context_](const Result<ReplicaReports>& sealed) {
      if (sealed) return;
      context.log(raft::LogLevel::kWarn,
                  "the recovery of group 1 has not begun here: " + sealed.status().message());
    });
    // After a failure, the takeover of a concurrent removal serves as well.
    await_takeover();
  }

  void await_takeover() {
    step_.expect({Step::kAwaitingTakeover});
    const auto view = context_.view();
    const registry::GroupRecord* group = view->group(kDefaultGroup);
    if (!group || (!group->member(own_) && !group->takeover)) return finish(true);
    if (context_.now() >= deadline_) return finish(false);
    context_.after(context_.timing.heartbeat_ns,
                   [self = shared_from_this()] { self->await_takeover(); });
  }

  void finish(bool has_leader) {
    step_.finish(Step::kDone);
    done_(has_leader);
  }

  NodeContext& context_;
  GroupSealer& sealer_;
  Callback<void(bool)> done_;
  CheckedState<Step> step_{Step::kLookingForLeader};
  ReplicaId own_;
  env::MonotonicTime deadline_;
};

}  // namespace

bool holds_no_data(const StateMachine& state) {
  const auto reader = kv::reader_of(state);
  if (reader->descriptor().kind == kv::RangeDescriptor::Kind::kStore) return false;
  kv::ScanRequest request;
  request.items_max = 1;
  request.keys_only = true;
  const Result<kv::ScanPage> page = reader->scan(request);
  return page && page->items.empty() && !page->next;
}

bool has_lost_half_of_default_group(const registry::RegistryView& view,
                                    const std::vector<NodeId>& answered) {
  if (!has_feature(view.cluster_version(), Feature::kSeals)) return false;
  const registry::GroupRecord* group = view.group(kDefaultGroup);
  // Without the sharded keyspace, the state machine may be one that this module cannot read.
  if (!group || !group->is_automatic || group->takeover || view.ranges().size() == 0) return false;
  size_t voters = 0;
  size_t live = 0;
  for (const registry::MemberRecord& member : group->members) {
    if (!member.voter || !member.confirmed) continue;
    ++voters;
    if (contains(answered, member.replica.node())) ++live;
  }
  return voters == 2 * live;
}

void recover_unused_default_group(NodeContext& context, GroupSealer& sealer,
                                  const std::vector<NodeId>& answered, Callback<void(bool)> done) {
  std::make_shared<UnusedGroupRecovery>(context, sealer, std::move(done))->check_majority(answered);
}

}  // namespace multiraft::cluster
