#include "multiraft/node_host.h"

#include <atomic>
#include <exception>
#include <new>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "env/memory/memory_environment.h"
#include "env/posix/host_process.h"
#include "env/posix/posix_env.h"
#include "library/composition.h"
#include "library/engine_binding.h"
#include "library/key_calls.h"
#include "library/keyspace_gate.h"
#include "library/late_calls.h"
#include "library/public_types.h"
#include "library/reports.h"
#include "library/start_node.h"
#include "library/thread_access.h"
#include "library/waiting.h"
#include "node/secure_node.h"
#include "service/leader_transfer.h"
#include "state_dir/init_marker.h"

namespace multiraft {
namespace library {
namespace {

constexpr int64_t kReadyLookNs = 5 * env::kMillisecond;
constexpr int64_t kSnapshotNs = 30 * env::kSecond;
/// A node that was silent for longer counts as disconnected.
constexpr int64_t kSilentNs = 3 * env::kSecond;

Status node_stopped() { return {StatusCode::kCancelled, "the node was stopped"}; }

Status group_zero() { return {StatusCode::kInvalidArgument, "group 0 is the cluster's own"}; }

void refuse_proposal(NodeHost::OnProposed& done) {
  done({Outcome::kNotApplied, node_stopped(), {}, {}});
}
void abandon_proposal(NodeHost::OnProposed& done) {
  done({Outcome::kUnknown, Status(StatusCode::kUnknownOutcome, "the node was stopped"), {}, {}});
}
void abandon_read(NodeHost::OnReadable& done) { done(node_stopped(), nullptr); }

std::unique_ptr<env::Environment> environment_for(const Options& options,
                                                  security::NodeSecurity& security) {
  std::unique_ptr<env::Environment> real = security.environment(security::Port::kRaft);
  return options.log_in_memory ? env::with_files_in_memory(std::move(real)) : std::move(real);
}

class EmbeddedNode final : public NodeHost, public HasKeyspace {
 public:
  EmbeddedNode(Options options, Listener* listener)
      : options_(std::move(options)),
        reports_(listener != nullptr ? *listener : nobody_),
        system_(env::make_posix_environment(&reports_, reach_of(options_))),
        security_(security::NodeSecurity::create(*system_, security_options(options_))),
        env_(environment_for(options_, *security_)),
        kv_node_(options_.keyspace
                     ? std::make_unique<node::KvNode>(*env_, reports_, kv_node_options(options_))
                     : nullptr),
        plain_node_(kv_node_ ? nullptr : std::make_unique<node::Node>(*env_, reports_)),
        node_(kv_node_ ? kv_node_->node() : *plain_node_) {}
  ~EmbeddedNode() override { EmbeddedNode::stop(); }
  /// A forked child that exits destroys its copy of a global node, and must leave it untouched.
  static void operator delete(EmbeddedNode* node, std::destroying_delete_t) {
    if (!node->threads_.check()) return;
    node->~EmbeddedNode();
    ::operator delete(node);
  }
  static void* operator new(size_t bytes) { return ::operator new(bytes); }
  static void operator delete(void* memory) { ::operator delete(memory); }

  Status start(const VersionRange& versions);
  void stop() override;
  Status wait_ready(int64_t timeout_ms) override;
  std::string address() const override { return address_; }
  std::shared_ptr<KeyspaceGate> keyspace_gate() override { return gate_; }
  /// Aborts on a worker, which would wait for itself. False if the node is being stopped.
  bool may_wait();
  /// Why a call has ended without a result.
  Status cancelled() const {
    Status access = threads_.check();
    return access ? node_stopped() : access;
  }

  void propose_async(GroupId group, SharedBytes command, OnProposed done) override;
  void read_async(GroupId group, Consistency consistency, OnReadable done) override;

  Status create_group(GroupId group, std::vector<NodeId> voters) override;
  Status delete_group(GroupId group) override;
  Status set_member(GroupId group, GroupMember member, Force force) override;
  Status remove_member(GroupId group, NodeId node, Force force) override;
  Status set_members(GroupId group, std::vector<GroupMember> members, Force force) override;
  Status remove_node(NodeId node, Force force) override;
  Status drain_node(NodeId node) override { return change(registry::DrainNode{node, true}); }
  Status undrain_node(NodeId node) override { return change(registry::DrainNode{node, false}); }
  std::vector<OperationStatus> operations() override;
  Status cancel_operation(uint64_t id) override {
    return change(registry::CancelOperation{registry::OperationId(id)});
  }
  Status transfer_leadership(GroupId group, NodeId to) override;
  Result<LogIndex> take_snapshot(GroupId group) override;

  Result<GroupStatus> group_status(GroupId group) override;
  std::vector<GroupId> groups() override;
  std::vector<NodeStatus> nodes() override;

  Result<RecoveryReport> unsafe_recover(std::vector<NodeId> lost, RepairMode mode) override;
  Status unsafe_accept_lost_keys() override;
  Result<RebuildReport> unsafe_rebuild_registry(RepairMode mode) override;

 private:
  Status visit(GroupId group, Consistency consistency,
               absl::AnyInvocable<void(const StateMachine&)> look) override;
  Status start_with_keyspace(node::NodeOptions options);
  void await_replicas(env::MonotonicTime deadline, std::shared_ptr<SlotFiller<Status>> done);
  bool is_member_of(GroupId group);
  bool is_gone() const { return stopped_ || !threads_.check(); }
  Status explained(GroupId group, Status status);
  Status change(registry::RegistryCommand command, Force force = Force::kNo);
  env::Executor& executor_of(GroupId group) {
    return node_.host().executor(node_.host().worker_of(group));
  }
  /// Waits for a callback that the node calls from one of its threads.
  template <class T, class Begin>
  std::optional<T> await(Begin&& begin) {
    if (!may_wait()) return std::nullopt;
    return wait_for<T>(std::forward<Begin>(begin));
  }
  /// The same for a Status or a Result, which is kCancelled if the node stops first.
  template <class T = Status, class Begin>
  T await_status(Begin&& begin) {
    return await<T>(std::forward<Begin>(begin)).value_or(cancelled());
  }

  const ThreadAccess threads_;
  Options options_;
  LateCalls late_calls_;
  StandardErrorListener nobody_;
  Reports reports_;
  const std::unique_ptr<env::Environment> system_;
  const std::unique_ptr<security::NodeSecurity> security_;
  const std::unique_ptr<env::Environment> env_;  ///< As the node sees it.
  // One of these two exists, and has the node.
  const std::unique_ptr<node::KvNode> kv_node_;
  const std::unique_ptr<node::Node> plain_node_;
  node::Node& node_;
  std::shared_ptr<KeyspaceGate> gate_;
  std::string address_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> stopped_{false};  ///< Host and controller are gone.
};

Status EmbeddedNode::start(const VersionRange& versions) {
  MR_RETURN_IF_ERROR(check(options_));
  MR_RETURN_IF_ERROR(check_reach(*system_, options_));
  MR_RETURN_IF_ERROR(security_->start());
  if (options_.log_in_memory) options_.state_dir = "(memory)";  // Messages name it.
  MR_RETURN_IF_ERROR(check_engine(env_->file_system(), options_));
  MR_RETURN_IF_ERROR(state_dir::check_init_marker(env_->file_system(), options_.state_dir,
                                                  first_start(options_), "call NodeHost::init()"));
  MR_RETURN_IF_ERROR(node_.open(options_.id, options_.state_dir, options_.join.empty()));
  MR_RETURN_IF_ERROR(
      state_dir::remove_used_init_marker(env_->file_system(), options_.state_dir, node_.facts()));
  if (node_.facts().phase == state_dir::NodePhase::kRemoved && !options_.force_new_cluster) {
    return {StatusCode::kConflict, options_.state_dir +
                                       ": the node was removed from its cluster, or gives up its "
                                       "replicas: see multiraft::give_up_replicas()"};
  }
  MR_RETURN_IF_ERROR(check_kind_of_directory(env_->file_system(), options_));
  const auto listen = choose_listen_address(*system_, options_.listen);
  if (!listen) return listen.status();
  address_ = options_.advertise.empty() ? listen->to_string() : options_.advertise;
  auto node = node_options(options_, *listen, address_);
  if (!node) return node.status();
  node->cluster.versions = versions;
  node::connect_security(*security_, *node);
  MR_RETURN_IF_ERROR(bind_engine(*env_, options_));
  // This cannot be undone, so it comes after all checks of the options.
  if (options_.force_new_cluster) MR_RETURN_IF_ERROR(node_.separate());
  return kv_node_ ? start_with_keyspace(std::move(*node)) : node_.start(std::move(*node));
}

Status EmbeddedNode::start_with_keyspace(node::NodeOptions options) {
  auto engine = open_engine(*env_, options_, kv_node_->listeners());
  if (!engine) return engine.status();
  options.cluster.placement = placement_options(*env_, options_);
  MR_RETURN_IF_ERROR(kv_node_->start(std::move(options), std::move(*engine)));
  reports_.when_ready([this](const Status& status) {
    if (status) kv_node_->set_ready();
  });
  gate_ = std::make_shared<KeyspaceGate>(*kv_node_);
  return Status::ok();
}

void EmbeddedNode::stop() {
  if (!threads_.check()) return;
  (void)may_wait();
  if (stopping_.exchange(true)) return;
  kv_node_ ? kv_node_->drain() : node_.drain();
  reports_.close();
  if (gate_) {
    gate_->close();
  } else if (kv_node_) {
    kv_node_->close();
  } else {
    node_.stop();
    node_.abandon();
  }
  stopped_ = true;
  late_calls_.run(env_->clock());
}

bool EmbeddedNode::may_wait() {
  if (stopping_ || !threads_.check() || !node_.started()) return false;
  for (uint32_t i = 0; i < node_.host().workers(); ++i) {
    MR_ASSERT_MSG(!node_.host().executor(i).in_executor(),
                  "a thread of the node waits for the node: use the calls with a callback");
  }
  return true;
}

Status EmbeddedNode::wait_ready(int64_t timeout_ms) {
  const env::MonotonicTime deadline = env_->clock().now() + wait_ns(timeout_ms);
  return await_status([&](SlotFiller<Status> filler) {
    env::Executor& executor = node_.host().executor(0);
    const auto first = std::make_shared<SlotFiller<Status>>(std::move(filler));
    reports_.when_ready([this, &executor, deadline, first](Status status) {
      if (!status) return (*first)(std::move(status));
      executor.post([this, deadline, first] { await_replicas(deadline, first); });
    });
    executor.post([this, &executor, deadline, first] {
      executor.run_at(deadline, [this, first] {
        const Status closed = stopping_ ? Status::ok() : check_serving(node_);
        (*first)(closed ? Status(StatusCode::kUnavailable, "the node is not ready yet") : closed);
      });
    });
  });
}

/// A node is ready once it has the registry. Its replica of the initial group, and the first range
/// of a new cluster, come a moment later. So do the rise of an old cluster's version, and the
/// epoch of a copy.
void EmbeddedNode::await_replicas(env::MonotonicTime deadline,
                                  std::shared_ptr<SlotFiller<Status>> done) {
  env::Executor& executor = node_.host().executor(0);
  node_.host().status(options_.initial_group, executor,
                      [this, &executor, deadline, done = std::move(done)](const auto& replica) {
                        const bool has_ranges =
                            !kv_node_ ||
                            (kv_node_->is_open() && node_.controller().view()->ranges().size() > 0);
                        if (has_ranges && check_serving(node_) &&
                            (replica || !is_member_of(options_.initial_group))) {
                          return (*done)(Status::ok());
                        }
                        const env::MonotonicTime now = env_->clock().now();
                        if (now >= deadline || stopping_) return;
                        executor.run_at(now + kReadyLookNs, [this, deadline, done] {
                          if (!stopping_) await_replicas(deadline, done);
                        });
                      });
}

bool EmbeddedNode::is_member_of(GroupId group) {
  const auto view = node_.controller().view();
  const registry::GroupRecord* record = view->group(group);
  return record != nullptr && record->member_on(options_.id) != nullptr;
}

// -- Data.

/// A replica that is about to be created is a reason to try again.
Status EmbeddedNode::explained(GroupId group, Status status) {
  if (status.code() != StatusCode::kNotFound || !is_member_of(group)) return status;
  return {StatusCode::kUnavailable,
          "the replica of group " + to_string(group) + " on this node is being set up"};
}

void EmbeddedNode::propose_async(GroupId group, SharedBytes command, OnProposed done) {
  if (!threads_.check()) return done({Outcome::kNotApplied, cancelled(), {}, {}});
  if (stopping_) {
    return late_calls_.add([done = std::move(done)]() mutable { refuse_proposal(done); });
  }
  Status refused = check_serving(node_);
  if (!group) refused = group_zero();
  if (command.empty()) refused = {StatusCode::kInvalidArgument, "a command must not be empty"};
  if (command.size() > limits::kProposalBytesMax) refused = {StatusCode::kTooLarge, "a command"};
  OwedCall owed(late_calls_, std::move(done), refused ? &abandon_proposal : &refuse_proposal);
  env::Executor& executor = executor_of(group);
  if (!refused) {
    executor.post([owed = std::move(owed), refused = std::move(refused)]() mutable {
      owed.take()({Outcome::kNotApplied, std::move(refused), {}, {}});
    });
    return;
  }
  node_.host().write(group, std::move(command), executor,
                     [this, group, owed = std::move(owed)](host::WriteResult result) mutable {
                       const Outcome outcome = proposal_outcome(result.status);
                       owed.take()({outcome, explained(group, std::move(result.status)),
                                    std::move(result.result), result.index});
                     });
}

void EmbeddedNode::read_async(GroupId group, Consistency consistency, OnReadable done) {
  if (!threads_.check()) return done(cancelled(), nullptr);
  OwedCall owed(late_calls_, std::move(done), &abandon_read);
  if (stopping_) return;
  if (Status refused = group ? check_serving(node_) : group_zero(); !refused) {
    return executor_of(group).post(
        [owed = std::move(owed), refused]() mutable { owed.take()(refused, nullptr); });
  }
  node_.host().read(group, read_mode(consistency),
                    [this, group, owed = std::move(owed)](const host::ReadPermit& permit) mutable {
                      owed.take()(explained(group, permit.status),
                                  permit.status ? permit.state_machine : nullptr);
                    });
}

Status EmbeddedNode::visit(GroupId group, Consistency consistency,
                           absl::AnyInvocable<void(const StateMachine&)> look) {
  std::exception_ptr thrown;
  Status status = await_status([&](SlotFiller<Status> filler) {
    read_async(group, consistency,
               [&look, &thrown, filler = std::move(filler)](const Status& permit,
                                                            const StateMachine* machine) mutable {
                 try {
                   if (machine != nullptr) look(*machine);
                 } catch (...) {
                   thrown = std::current_exception();
                 }
                 filler(permit);
               });
  });
  if (thrown) std::rethrow_exception(thrown);
  return status;
}

// -- Groups and members.

Status EmbeddedNode::create_group(GroupId group, std::vector<NodeId> voters) {
  return await_status([&](SlotFiller<Status> filler) {
    if (Status closed = check_serving(node_); !closed) return filler(std::move(closed));
    node_.controller().create_group(group, std::move(voters), executor_of(group),
                                    std::move(filler));
  });
}

Status EmbeddedNode::change(registry::RegistryCommand command, Force force) {
  const cluster::ChangeOptions how{wait_ns(options_.change_timeout_ms), force == Force::kYes};
  const auto result = await<cluster::ChangeResult>([&](auto filler) {
    node_.controller().change(std::move(command), how, node_.host().executor(0), std::move(filler));
  });
  return result ? status_of(*result) : cancelled();
}

Status EmbeddedNode::delete_group(GroupId group) {
  return change(registry::DeleteGroup{.group = group});
}

Status EmbeddedNode::set_member(GroupId group, GroupMember member, Force force) {
  return change(registry::ChangeMembers{.group = group, .members = {place_of(member)}}, force);
}

Status EmbeddedNode::remove_member(GroupId group, NodeId node, Force force) {
  const registry::MemberPlace gone{node, registry::Place::kNone};
  return change(registry::ChangeMembers{.group = group, .members = {gone}}, force);
}

Status EmbeddedNode::set_members(GroupId group, std::vector<GroupMember> members, Force force) {
  registry::ChangeMembers command{.group = group, .whole = true, .members = {}};
  for (const GroupMember& member : members) command.members.push_back(place_of(member));
  return change(std::move(command), force);
}

Status EmbeddedNode::remove_node(NodeId node, Force force) {
  return change(registry::RemoveNode{.node = node, .successors = {}}, force);
}

std::vector<OperationStatus> EmbeddedNode::operations() {
  std::vector<OperationStatus> list;
  if (is_gone()) return list;
  const auto view = node_.controller().view();
  for (const auto& record : view->operations().all()) {
    list.push_back({record->id.value, kind_of(record->kind), state_of(record->state), record->group,
                    record->node, record->steps_total, record->steps_left, record->detail});
  }
  return list;
}

Status EmbeddedNode::transfer_leadership(GroupId group, NodeId to) {
  const auto result = await<service::TransferResult>([&](auto filler) {
    env::Executor& executor = executor_of(group);
    executor.post([this, &executor, group, to, filler = std::move(filler)]() mutable {
      service::transfer_leadership(node_.host(), executor, env_->clock(), node_.controller().view(),
                                   group, to, std::move(filler));
    });
  });
  return result ? result->status : cancelled();
}

Result<LogIndex> EmbeddedNode::take_snapshot(GroupId group) {
  return await_status<Result<LogIndex>>([&](SlotFiller<Result<LogIndex>> filler) {
    node_.host().compact(group, kSnapshotNs, executor_of(group), std::move(filler));
  });
}

Result<GroupStatus> EmbeddedNode::group_status(GroupId group) {
  const auto found = await_status<Result<host::ReplicaStatus>>(
      [&](auto filler) { node_.host().status(group, executor_of(group), std::move(filler)); });
  if (!found) return found.status();
  return status_of(group, *found);
}

std::vector<GroupId> EmbeddedNode::groups() {
  if (is_gone()) return {};
  std::vector<GroupId> groups = node_.controller().view()->groups_of(options_.id);
  std::erase(groups, registry::kRegistryGroup);
  return groups;
}

std::vector<NodeStatus> EmbeddedNode::nodes() {
  std::vector<NodeStatus> nodes;
  if (is_gone()) return nodes;
  const env::MonotonicTime now = env_->clock().now();
  const auto view = node_.controller().view();
  for (const registry::NodeRecord& node : view->nodes()) {
    const bool here = node.id == options_.id;
    nodes.push_back({node.id, node.raft_address,
                     here || node_.host().transport().contact(node.id).alive(now, kSilentNs)});
  }
  return nodes;
}

// -- After a disaster.

Result<RecoveryReport> EmbeddedNode::unsafe_recover(std::vector<NodeId> lost, RepairMode mode) {
  if (lost.empty()) return Status(StatusCode::kInvalidArgument, "name at least one lost node");
  cluster::RecoveryRequest request{std::move(lost), mode == RepairMode::kDryRun,
                                   wait_ns(options_.change_timeout_ms)};
  const auto result = await<cluster::RecoveryResult>([&](auto filler) {
    node_.controller().recover_groups(std::move(request), node_.host().executor(0),
                                      std::move(filler));
  });
  if (!result) return cancelled();
  if (!result->status) return result->status;
  return report_of(*result);
}

Status EmbeddedNode::unsafe_accept_lost_keys() {
  if (is_gone()) return cancelled();
  const auto view = node_.controller().view();
  for (const registry::FenceRecord& fence : view->fences().fences) {
    if (!fence.is_loss()) continue;
    const auto result = await<cluster::ChangeResult>([&](auto filler) {
      node_.controller().change(
          registry::UpdateFence{.action = registry::UpdateFence::Action::kRemove, .id = fence.id},
          {}, node_.host().executor(0), std::move(filler));
    });
    if (!result) return cancelled();
    MR_RETURN_IF_ERROR(result->status);
  }
  return Status::ok();
}

Result<RebuildReport> EmbeddedNode::unsafe_rebuild_registry(RepairMode mode) {
  const auto result = await<cluster::RebuildResult>([&](auto filler) {
    node_.controller().rebuild_registry(mode == RepairMode::kDryRun, node_.host().executor(0),
                                        std::move(filler));
  });
  if (!result) return cancelled();
  if (!result->status) return result->status;
  return report_of(*result);
}

}  // namespace

Result<std::unique_ptr<NodeHost>> start_node(Options options, Listener* listener,
                                             const VersionRange& versions) {
  env::enter_host_process();
  MR_RETURN_IF_ERROR(env::make_absolute(options.state_dir));
  MR_RETURN_IF_ERROR(env::make_absolute(options.security_dir));
  auto node = std::make_unique<EmbeddedNode>(std::move(options), listener);
  MR_RETURN_IF_ERROR(node->start(versions));
  return std::unique_ptr<NodeHost>(std::move(node));
}

}  // namespace library

Result<std::unique_ptr<NodeHost>> NodeHost::start(Options options, Listener* listener) {
  return library::start_node(std::move(options), listener, kSupportedVersions);
}

ProposalResult NodeHost::propose(GroupId group, std::string_view command) {
  auto* const embedded = dynamic_cast<library::EmbeddedNode*>(this);
  if (embedded != nullptr && !embedded->may_wait()) {
    return {Outcome::kNotApplied, embedded->cancelled(), {}, {}};
  }
  auto result = library::wait_for<ProposalResult>([&](library::SlotFiller<ProposalResult> filler) {
    propose_async(group, SharedBytes::copy_of(command), std::move(filler));
  });
  if (result) return std::move(*result);
  return {Outcome::kUnknown, Status(StatusCode::kUnknownOutcome, "the node was stopped"), {}, {}};
}

}  // namespace multiraft
