#include "cluster/recovery/unused_group.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/replica_reports.h"
#include "kv/reader_of.h"

namespace multiraft::cluster {
namespace {

using registry::kDefaultGroup;

constexpr int64_t kTakeoverElections = 10;

/// This node's replica if its log has every committed entry; otherwise 0.
ReplicaId complete_replica(NodeId self, std::vector<ReplicaReport> reports) {
  std::erase_if(reports, [](const ReplicaReport& report) { return report.group != kDefaultGroup; });
  const auto own = std::ranges::find_if(
      reports, [self](const ReplicaReport& report) { return report.replica.node() == self; });
  if (own == reports.end() || own->voters.empty() || !own->voters_outgoing.empty()) return {};
  size_t voters = 0;
  for (const ReplicaReport& report : reports) {
    if (std::tie(own->last_term, own->last_index) < std::tie(report.last_term, report.last_index)) {
      return {};
    }
    if (contains(own->voters, report.replica)) ++voters;
  }
  return 2 * voters >= own->voters.size() ? own->replica : ReplicaId();
}

class UnusedGroupRecovery : public std::enable_shared_from_this<UnusedGroupRecovery> {
 public:
  UnusedGroupRecovery(NodeContext& context, Callback<void(bool)> done)
      : context_(context), done_(std::move(done)) {}

  /// The other nodes may reach voters that this one cannot. This node is not asked, because its
  /// read would take a whole request timeout, and the other responses would be stale by then.
  void check_majority(const std::vector<NodeId>& answered) {
    std::vector<NodeId> others = answered;
    std::erase(others, context_.self);
    ask_if_led(context_, others, kDefaultGroup, [self = shared_from_this(), answered](bool is_led) {
      if (is_led) return self->done_(false);
      self->compare_logs(answered);
    });
  }

 private:
  void compare_logs(const std::vector<NodeId>& answered) {
    collect_reports(context_, answered, [self = shared_from_this()](const auto&, auto reports) {
      self->check_log(complete_replica(self->context_.self, std::move(reports)));
    });
  }

  /// The log is read before the state, so that an entry that is applied in between is not missed.
  void check_log(ReplicaId own) {
    if (!own) return done_(false);
    own_ = own;
    using Entries = Result<std::vector<raft::Entry>>;
    const auto check = [self = shared_from_this()](const Entries& entries) {
      const auto is_blank = [](const raft::Entry& entry) {
        return entry.type == raft::EntryType::kNormal && entry.data.empty();
      };
      if (!entries || !std::ranges::all_of(*entries, is_blank)) return self->done_(false);
      self->check_state();
    };
    context_.host.unapplied_entries(kDefaultGroup, context_.executor,
                                    context_.guard_posted<Entries>(check));
  }

  void check_state() {
    auto decide = context_.guard_posted<bool>([self = shared_from_this()](bool is_unused) {
      if (!is_unused) return self->done_(false);
      self->recover();
    });
    context_.host.inspect(kDefaultGroup,
                          [decide = std::move(decide)](const host::ReadPermit& permit) mutable {
                            decide(permit.status && holds_no_data(*permit.state_machine));
                          });
  }

  void recover() {
    context_.log(raft::LogLevel::kInfo,
                 "group 1 has no data and no majority, so it continues from this node's replica");
    deadline_ = context_.now() + kTakeoverElections * context_.timing.election_ns;
    context_.execute(
        registry::RecoverGroups{{{kDefaultGroup, own_}}, /*keeps_takeovers=*/true},
        [self = shared_from_this()](const Status& status) {
          if (!status) {
            self->context_.log(
                raft::LogLevel::kWarn,
                "the registry did not confirm the recovery of group 1: " + status.message());
          }
          // After a refusal, the takeover of a concurrent removal serves as well.
          self->await_takeover();
        });
  }

  void await_takeover() {
    const auto view = context_.view();
    const registry::GroupRecord* group = view->group(kDefaultGroup);
    if (!group || (!group->member(own_) && !group->takeover)) return done_(true);
    if (context_.now() >= deadline_) return done_(false);
    context_.after(context_.timing.heartbeat_ns,
                   [self = shared_from_this()] { self->await_takeover(); });
  }

  NodeContext& context_;
  Callback<void(bool)> done_;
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

void recover_unused_default_group(NodeContext& context, const std::vector<NodeId>& answered,
                                  Callback<void(bool)> done) {
  std::make_shared<UnusedGroupRecovery>(context, std::move(done))->check_majority(answered);
}

}  // namespace multiraft::cluster
