#include "cluster/recovery/registry_restore.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/crc32c.h"
#include "base/feature.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/returned_rights.h"
#include "cluster/common/roll_call.h"
#include "registry/codec.h"
#include "registry/registry.h"

namespace multiraft::cluster {
namespace {

constexpr uint64_t kMagic = 0x5453455254464d52;  // "RMFTREST"
constexpr uint32_t kSeedVersion = 1;

std::string plan_path(const std::string& state_dir) { return state_dir + "/new_registry"; }

/// This file exists while -force_new_registry has done its work and is still given.
std::string spent_flag_path(const std::string& state_dir) { return state_dir + "/forced_registry"; }

std::string encoded_state(const std::shared_ptr<const registry::RegistryView>& view) {
  registry::RegistryWriter writer(view);
  std::string all;
  std::string piece;
  for (writer.next(limits::kSnapshotChunkBytes, piece); !piece.empty();
       writer.next(limits::kSnapshotChunkBytes, piece)) {
    all += piece;
  }
  return all;
}

Status restore_refusal(const std::string& why) {
  return {StatusCode::kConflict, "-force_new_registry: " + why};
}

}  // namespace

std::string encode_plan(const RestorePlan& plan) {
  const std::string bytes = encode_fields(kMagic, kSeedVersion, plan.replica, plan.state,
                                          plan.new_cluster, plan.survivors);
  return bytes + encode_fields(crc32c(bytes));
}

Result<RestorePlan> decode_plan(std::string_view bytes) {
  const auto corrupt = [](const char* why) { return Status(StatusCode::kCorruption, why); };
  uint64_t magic = 0;
  uint32_t version = 0;
  RestorePlan plan;
  uint32_t crc = 0;
  const bool is_whole = decode_fields(bytes, magic, version, plan.replica, plan.state,
                                      plan.new_cluster, plan.survivors, crc);
  if (magic != kMagic) return corrupt("offset 0: not the plan of a new registry");
  if (!is_whole) return corrupt("its length is wrong");
  const size_t checked = bytes.size() - sizeof crc;
  if (crc != crc32c(bytes.substr(0, checked))) return corrupt("offset 0: the checksum is wrong");
  if (version != kSeedVersion) {
    return Status(StatusCode::kUnsupported, "offset 8: version " + std::to_string(version) +
                                                " was written by another version of multiraft");
  }
  return plan;
}

Result<std::optional<RestorePlan>> read_plan(env::FileSystem& fs, const std::string& state_dir) {
  const std::string path = plan_path(state_dir);
  auto exists = fs.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return std::optional<RestorePlan>();
  auto bytes = fs.read_file(path);
  if (!bytes) return bytes.status();
  auto plan = decode_plan(*bytes);
  if (!plan) return Status(plan.status().code(), path + ": " + plan.status().message());
  return std::optional<RestorePlan>(std::move(*plan));
}

bool arm_force_new_registry(env::FileSystem& fs, const std::string& state_dir, bool is_given) {
  const Result<bool> is_spent = fs.exists(spent_flag_path(state_dir));
  if (is_spent && !*is_spent) return is_given;
  if (!is_given) (void)fs.remove(spent_flag_path(state_dir));
  return false;
}

Status judge_restore(NodeId self, const RegistryPosition& own,
                     const std::vector<std::vector<NodeId>>& voters,
                     const std::vector<std::pair<NodeId, RegistryPosition>>& answers) {
  for (const auto& [node, position] : answers) {
    const std::string name = "node " + to_string(node);
    if (position.restorations > own.restorations) {
      return restore_refusal(
          name +
          " is in a group 0 that was already created again: start without the flag, and "
          "this node follows it");
    }
    if (position.leader_known) {
      return restore_refusal(name + " knows a leader of group 0: start without the flag");
    }
  }
  const auto is_there = [&](NodeId node) {
    return node == self || std::any_of(answers.begin(), answers.end(),
                                       [&](const auto& a) { return a.first == node; });
  };
  bool majority = true;
  for (const std::vector<NodeId>& half : voters) {
    if (half.empty()) continue;
    const auto there = static_cast<size_t>(std::count_if(half.begin(), half.end(), is_there));
    majority = majority && there > half.size() / 2;
  }
  if (majority) {
    return restore_refusal(
        "a majority of the voters of group 0 is reachable: start without the flag, and they elect "
        "a leader");
  }
  for (const auto& [node, position] : answers) {
    if (std::tuple(position.last_term, position.last_index) >
        std::tuple(own.last_term, own.last_index)) {
      return restore_refusal("node " + to_string(node) + " has more of group 0 (term " +
                             to_string(position.last_term) + ", index " +
                             to_string(position.last_index) + ") than this node (term " +
                             to_string(own.last_term) + ", index " + to_string(own.last_index) +
                             "): use the flag there");
    }
  }
  return Status::ok();
}

RegistryRestore::RegistryRestore(NodeContext& context, const AddressPublisher& addresses,
                                 std::string state_dir, ClusterId new_cluster, Task restored)
    : context_(context),
      addresses_(addresses),
      state_dir_(std::move(state_dir)),
      new_cluster_(new_cluster),
      restored_(std::move(restored)),
      thread_(context.env.start_blocking_executor("new-registry")) {}

RegistryRestore::~RegistryRestore() { close(); }

void RegistryRestore::close() { thread_->stop(); }

void RegistryRestore::start() {
  step_.advance({Step::kIdle}, Step::kChecking);
  if (!new_cluster_) {
    origin_ = Forced();
    context_.log(raft::LogLevel::kWarn,
                 "-force_new_registry: asking the other nodes whether group 0 is really lost");
  }
  // By then this node has heard of an existing leader, and has applied what is committed.
  context_.after(2 * context_.timing.election_ns, [this] { look(); });
}

void RegistryRestore::start_now(const std::vector<NodeId>& lost, Callback<void(Status)> done) {
  if (is_active()) return done({StatusCode::kUnavailable, "it is being created again already"});
  step_.advance({Step::kIdle}, Step::kChecking);
  origin_ = Ordered{lost, std::move(done)};
  look();
}

void RegistryRestore::look() {
  context_.replica_status(registry::kRegistryGroup,
                          [this](const Result<host::ReplicaStatus>& status) {
                            if (!status) return refuse(status.status().message());
                            new_cluster_ ? begin_new_cluster(*status) : ask(*status);
                          });
}

void RegistryRestore::refuse(const std::string& why) {
  refuse(new_cluster_ ? Status(StatusCode::kConflict, "-force_new_cluster: " + why)
                      : restore_refusal(why));
}

void RegistryRestore::refuse(const Status& status) {
  MR_ASSERT_MSG(!plan_, "a restoration is refused after it has begun");
  if (!std::holds_alternative<Ordered>(origin_)) {
    step_.advance({Step::kChecking}, Step::kRefused);
    return context_.listener.on_force_refused(status);
  }
  step_.advance({Step::kChecking}, Step::kIdle);
  Ordered ordered = std::get<Ordered>(std::exchange(origin_, {}));
  // What stands around the cause is advice about the flag.
  std::string_view cause = status.message();
  cause.remove_prefix(cause.find(": ") + 2);
  cause = cause.substr(0, std::min(cause.find(": start without"), cause.find(": use the flag")));
  ordered.done({StatusCode::kUnavailable, std::string(cause)});
}

void RegistryRestore::end() {
  step_.advance({Step::kChecking, Step::kCreated, Step::kProposing}, Step::kIdle);
  plan_.reset();
  new_cluster_ = {};
  survivors_.clear();
  Origin origin = std::exchange(origin_, {});
  restored_();
  if (auto* ordered = std::get_if<Ordered>(&origin)) ordered->done(Status::ok());
}

/// Every group continues with what this node has of it. Those without a replica here are left out.
void RegistryRestore::begin_new_cluster(const host::ReplicaStatus& status) {
  if (context_.view()->cluster() == new_cluster_) {
    MR_COVERAGE("meta: a new cluster was complete before the restart");
    return end();
  }
  if (!status.stopped.empty()) return refuse(status.stopped);
  if (context_.view()->empty()) return refuse("this node has no copy of the registry");
  context_.log(raft::LogLevel::kWarn, "this node leaves its cluster and becomes cluster " +
                                          to_string(new_cluster_) + " with the groups that it has");
  context_.list_replicas([this](const std::vector<host::ReplicaStatus>& replicas) {
    for (const host::ReplicaStatus& replica : replicas) {
      const bool has_state = !replica.raft.conf_state.empty();
      if (replica.group == registry::kRegistryGroup || !has_state) continue;
      survivors_.push_back({replica.group, replica.raft.id});
    }
    read_tail();
  });
}

void RegistryRestore::ask(const host::ReplicaStatus& status) {
  if (!status.stopped.empty()) return refuse(status.stopped);
  if (status.raft.soft_state.leader != raft::kNoReplica) {
    return refuse("group 0 has a leader: start without the flag");
  }
  // Its position would be that of the snapshot, but its copy of the registry is still the old one.
  if (status.is_installing) {
    return refuse("this node is still installing a snapshot of group 0: start without the flag");
  }
  if (context_.view()->empty()) {
    return refuse("this node has no copy of the registry: use the flag on another node");
  }
  std::vector<NodeId> others = addresses_.other_ids();
  if (const auto* ordered = std::get_if<Ordered>(&origin_)) {
    for (const NodeId node : ordered->lost) std::erase(others, node);
  }
  const RegistryPosition own{static_cast<uint32_t>(context_.view()->restorations()), false,
                             status.last_term, status.last_index};
  auto judge = [this, own,
                conf = status.raft.conf_state](const Answers<Result<RegistryPosition>>& positions) {
    std::vector<std::pair<NodeId, RegistryPosition>> answers;
    for (const auto& [node, position] : positions) {
      if (position) answers.emplace_back(node, *position);
    }
    const Status may = judge_restore(
        context_.self, own, {nodes_of(conf.voters), nodes_of(conf.voters_outgoing)}, answers);
    if (may) return read_tail();
    MR_COVERAGE("meta: a new registry is refused");
    refuse(may);
  };
  addresses_.ask_each(others, RegistryQuery{}, 4 * context_.timing.election_ns, std::move(judge));
}

/// The lost majority may have committed entries at the end of this log without telling this node.
/// So all of them are kept; nobody can know the fate of those that were not committed.
void RegistryRestore::read_tail() {
  using Tail = Result<std::vector<raft::Entry>>;
  auto read = [this](const Tail& tail) {
    if (!tail) return refuse(tail.status().message());
    registry::Registry registry(*context_.view());
    for (const raft::Entry& entry : *tail) {
      if (entry.type != raft::EntryType::kNormal || entry.data.empty()) continue;
      if (entry.data.view().starts_with(registry::kImportedChange)) {
        auto after = registry::RegistryReader::read_change(registry.state(), entry.data.view());
        if (after) registry = registry::Registry(std::move(*after));
        continue;
      }
      const Result<registry::RegistryCommand> command = registry::decode_command(entry.data.view());
      if (command.status().code() == StatusCode::kUnsupported) {
        return refuse(command.status().message() + ": use a newer version of multiraft");
      }
      if (command) (void)registry.apply(*command, entry.index);
    }
    const registry::NodeRecord* self = registry.state().node(context_.self);
    const bool registers_itself =
        new_cluster_ && has_feature(registry.state().cluster_version(), Feature::kRecoveryMarks);
    if ((!self || self->uuid != context_.uuid) && !registers_itself) {
      return refuse(
          "this node's copy of the registry no longer lists it: use the flag on another node");
    }
    RestorePlan plan;
    plan.state = encoded_state(registry.share());
    plan.replica = registry::restored_replica(registry.state(), context_.self);
    plan.new_cluster = new_cluster_;
    plan.survivors = std::move(survivors_);
    if (plan.state.size() > limits::kValueBytesMax) {
      return refuse("the registry has more than " + std::to_string(limits::kValueBytesMax) +
                    " bytes");
    }
    step_.advance({Step::kChecking}, Step::kWritingPlan);
    plan_ = std::move(plan);
    write_plan();
  };
  context_.host.unapplied_entries(registry::kRegistryGroup, context_.executor,
                                  context_.guard_posted<Tail>(read));
}

void RegistryRestore::write_plan() {
  step_.expect({Step::kWritingPlan});
  thread_->post([&fs = context_.env.file_system(), path = plan_path(state_dir_),
                 bytes = encode_plan(*plan_),
                 done = context_.guard_posted<Status>([this](const Status& status) {
                   if (!status) return failed(status, &RegistryRestore::write_plan);
                   step_.advance({Step::kWritingPlan}, Step::kReplacingReplica);
                   replace_replica();
                 })]() mutable { done(fs.write_file_atomically(path, bytes)); });
}

/// A full disk, a disk that hangs or an engine that refuses batches does not end the restoration:
/// the step is repeated.
void RegistryRestore::failed(const Status& status, void (RegistryRestore::*step)()) {
  const bool passes = status.code() == StatusCode::kUnavailable ||
                      status.code() == StatusCode::kOverloaded ||
                      status.code() == StatusCode::kNoSpace;
  if (!passes) return context_.listener.on_fatal(status);
  MR_COVERAGE("meta: a step of making group 0 again is repeated");
  context_.log(raft::LogLevel::kWarn,
               "group 0 cannot be created again yet; the node keeps trying: " + status.message());
  context_.after(context_.timing.election_ns, [this, step] { (this->*step)(); });
}

void RegistryRestore::resume(RestorePlan plan, bool is_forced) {
  if (is_forced) origin_ = Forced();
  MR_COVERAGE("meta: a new registry is completed after a restart");
  plan_ = std::move(plan);
  if (context_.registry_replica == plan_->replica) {
    step_.advance({Step::kIdle}, Step::kCreated);
    if (context_.leads_registry()) propose();
  } else {
    step_.advance({Step::kIdle}, Step::kReplacingReplica);
    replace_replica();
  }
}

void RegistryRestore::replace_replica() {
  // The old replica may be destroyed only once the plan, which has its state, is durable.
  step_.expect({Step::kReplacingReplica});
  context_.log(raft::LogLevel::kWarn, "creating group 0 again, on this node alone");
  const auto create = [this] {
    context_.registry_replica = plan_->replica;
    context_.create_replica(registry::kRegistryGroup, plan_->replica, {plan_->replica},
                            [this](const Status& status) {
                              if (!status) return failed(status, &RegistryRestore::replace_replica);
                              step_.advance({Step::kReplacingReplica}, Step::kCreated);
                              if (context_.leads_registry()) propose();
                            });
  };
  const ReplicaId former = context_.registry_replica;
  if (former == raft::kNoReplica) return create();
  context_.registry_state = {};
  context_.destroy_replica(registry::kRegistryGroup, former, [this, create](const Status& status) {
    if (!status) return failed(status, &RegistryRestore::replace_replica);
    create();
  });
}

void RegistryRestore::on_leadership() {
  if (has_new_replica()) propose();
}

void RegistryRestore::propose() {
  if (!context_.view()->empty()) return finish();
  if (step_.is(Step::kProposing)) return;
  step_.advance({Step::kCreated}, Step::kProposing);
  const registry::RestoreRegistry command{context_.self, context_.uuid,      plan_->replica,
                                          plan_->state,  plan_->new_cluster, plan_->survivors};
  context_.propose(command, [this](const Outcome& outcome) {
    // The view may have shown the result first, which has ended the restoration.
    if (!step_.is(Step::kProposing)) return;
    step_.advance({Step::kProposing}, Step::kCreated);
    if (outcome && outcome->code != registry::RegistryCode::kOk && context_.view()->empty()) {
      return context_.listener.on_fatal(outcome->status());
    }
    if (!context_.view()->empty()) return finish();
    context_.after(context_.timing.heartbeat_ns, [this] {
      if (has_new_replica()) propose();
    });
  });
}

void RegistryRestore::finish() {
  step_.expect({Step::kCreated, Step::kProposing});
  MR_ASSERT(plan_.has_value());
  context_.log(raft::LogLevel::kWarn,
               new_cluster_
                   ? "the new cluster works, with this node as its only member; others can join it"
                   : "group 0 works again, with this node as its only voter until the other nodes "
                     "have joined it automatically");
  context_.log(raft::LogLevel::kWarn,
               returned_rights_warning("after this node last heard from the former group 0"));
  // In this order: a start in between finds the plan, and does not begin another one.
  thread_->post([&fs = context_.env.file_system(), directory = state_dir_,
                 is_forced = std::holds_alternative<Forced>(origin_)] {
    if (is_forced) (void)fs.write_file_atomically(spent_flag_path(directory), "");
    (void)fs.remove(plan_path(directory));
  });
  end();
}

}  // namespace multiraft::cluster
