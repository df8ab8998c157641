#pragma once
// One replica of one store, from the moment when it has a state until it goes. On the group's
// worker only.

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/count_memo.h"
#include "etcd/mvcc/machine.h"
#include "etcd/store/context.h"
#include "etcd/store/leader_tasks.h"
#include "etcd/store/proposals.h"
#include "etcd/store/renewals.h"
#include "etcd/store/row_reader.h"
#include "etcd/store/timer.h"
#include "etcd/store/watchers.h"
#include "grpc/call.h"

namespace multiraft::etcd {

class Handler;

/// The fields of a header besides the revision. A copy may go to any thread.
struct Signature {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t term = 0;

  void sign(etcdserverpb::ResponseHeader& header) const {
    header.set_cluster_id(cluster_id);
    header.set_member_id(member_id);
    header.set_raft_term(term);
  }
};

/// Handlers keep it alive after close(), but then may only remove their watchers and propose,
/// which does nothing.
class Store final : public grpc::Service, public std::enable_shared_from_this<Store> {
 public:
  Store(Context& context, GroupId group, ReplicaId replica, const registry::StoreRecord& record,
        std::shared_ptr<const kv::KvReader> reader);

  std::shared_ptr<grpc::CallHandler> start(std::shared_ptr<grpc::Call> call) override;
  bool is_serving() const override { return is_ready() && !is_cut_off_ && !status_.is_tied; }
  bool hands_over() const override { return is_leaving_ || strong_looks_missing_ > 0; }
  bool is_starting() const override { return !has_caught_up_ && !hands_over(); }
  grpc::RequestBounds request_bounds() const override;
  void on_rate_limited() override;

  // -- For the owner.
  /// Reads the state. New calls wait for it.
  void load();
  /// A snapshot has replaced the state.
  void on_replaced();
  /// Call this before load().
  void set_floor(uint64_t floor) { status_.floor = floor; }
  void set_record(const registry::StoreRecord& record);
  void on_leadership(ReplicaId leader, Term term);
  /// A replica that is stalled applies nothing, so it is treated as having no leader.
  void set_stalled(bool is_stalled);
  /// While no replica is known to be right, only calls that inspect this one are served.
  void set_tied(bool is_tied);
  /// See host::ReadPermit::is_weak. Call it regularly, because the clients return only after the
  /// replica has kept up for some calls.
  void set_weak(bool is_weak);
  bool is_leaving() const { return is_leaving_; }
  void set_leaving(bool is_leaving) { is_leaving_ = is_leaving; }
  kv::StoreInterest interest() const;
  /// Only keeps the effects, because the host must not be called during a commit.
  void on_committed(std::span<const std::unique_ptr<kv::StoreEffect>> effects);
  /// Acts on the effects that are kept.
  void on_applied();
  /// Stops all work, ends all calls and releases the state. Idempotent.
  void close();

  // -- For handlers.
  Context& context() { return context_; }
  GroupId group() const { return group_; }
  ReplicaId replica() const { return replica_; }
  ReplicaId leader() const { return leader_; }
  bool is_closed() const { return lifetime_.ended(); }
  const Lifetime& lifetime() const { return lifetime_; }
  /// True if the state is loaded, and is at least as new as any that this node has served before.
  bool is_ready() const {
    return has_caught_up_ && status_.is_current() && !status_.awaits_version &&
           status_.meta.revision >= proposals_.promised_revision();
  }
  /// Holds the call until is_ready(), or fails it after the request timeout.
  void park(Handler& handler);
  void count(Refusal refusal) { gauges_->refusals[static_cast<size_t>(refusal)].add(); }
  const StoreStatus& status() const { return status_; }
  /// Every request must be validated with these before it is proposed.
  etcd_api::Limits limits() const;
  /// The cluster id changes with the epoch, because a takeover may lower the Raft term. Under the
  /// same cluster id, Patroni would reject every response with the lower term as stale.
  Signature signature() const {
    const uint64_t cluster_id = status_.record.id + status_.record.epoch * 0x9E3779B97F4A7C15;
    return {cluster_id, context_.node.id.value, term_.value};
  }
  /// With the revision that this replica has applied.
  void fill(etcdserverpb::ResponseHeader& header) const;
  /// The mode for a serializable read. The client may have learned `revision` from another member,
  /// so a replica that has not reached it catches up before it reports a future revision.
  host::ReadMode mode_to_read(int64_t revision) const {
    return revision > status_.meta.revision ? host::ReadMode::kLinearizable
                                            : host::ReadMode::kLocal;
  }
  const mvcc::AnswerMemory& answer_memory() const { return context_.shared_state->answers; }
  /// The store's share of the memory for watchers and waiting calls.
  const std::shared_ptr<admission::Share>& memory() const { return memory_; }
  Proposals& proposals() { return proposals_; }
  Renewals& renewals() { return renewals_; }
  RowReader& rows() { return rows_; }
  Watchers& watchers() { return watchers_; }
  const std::shared_ptr<mvcc::CountMemo>& counts() const { return counts_; }
  /// Each running Snapshot call holds a copy.
  const std::shared_ptr<const int>& snapshots() const { return snapshots_; }

 private:
  friend class Handler;
  using Handlers = std::list<Handler*>;
  struct Loaded {
    mvcc::Meta meta;
    std::vector<mvcc::Lease> leases;
  };

  void on_loaded(Result<Loaded> loaded);
  void tell_watchers(std::span<mvcc::Applied> commit);
  void after_change();
  void look_at_version();
  void catch_up();
  void check_local_log();
  void on_caught_up();
  void tell_port();
  void unpark();
  void count_leases(size_t leases);
  void look_at_contact();
  void end_calls_that_need_a_leader();
  template <class Visit>
  void for_each_handler(Visit visit);

  Context& context_;
  const GroupId group_;
  const ReplicaId replica_;
  StoreStatus status_;
  ReplicaId leader_;
  Term term_;
  bool is_cut_off_ = false;  ///< Without a leader for an election timeout.
  bool has_caught_up_ = false;
  bool is_leaving_ = false;
  uint8_t strong_looks_missing_ = 0;  ///< Until a replica that was weak takes its clients back.
  uint64_t loads_ = 0;
  bool has_applied_since_load_ = false;
  std::vector<mvcc::Applied> committed_;
  mvcc::Position released_;  ///< As handlers last heard of it.
  size_t leases_counted_ = 0;
  const std::shared_ptr<SharedStoreState::Gauges> gauges_ =
      std::make_shared<SharedStoreState::Gauges>();
  const std::shared_ptr<mvcc::CountMemo> counts_ = std::make_shared<mvcc::CountMemo>();
  const std::shared_ptr<const int> snapshots_ = std::make_shared<const int>();

  Handlers handlers_;
  bool has_parked_ = false;  ///< Some calls wait until the store is ready.
  const std::shared_ptr<admission::Share> memory_;
  Proposals proposals_;
  Renewals renewals_;
  RowReader rows_;
  Watchers watchers_;
  LeaderTasks leader_tasks_;
  Timer load_timer_;
  Timer contact_timer_;
  Timer parking_timer_;
  Timer catch_up_timer_;
  Timer version_timer_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd
