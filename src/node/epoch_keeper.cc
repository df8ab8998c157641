#include "node/epoch_keeper.h"

#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/returned_rights.h"

namespace multiraft::node {
namespace {

using state_dir::CopyEvidence;
using state_dir::EpochRecord;

constexpr int64_t kEpochRetryNs = 200 * env::kMillisecond;
constexpr int64_t kEpochQueryTimeoutNs = 2 * env::kSecond;
constexpr int64_t kUpgradePatienceNs = 3 * env::kSecond;
constexpr int64_t kRaisingWarningNs = 10 * env::kSecond;

std::vector<NodeId> voting_nodes(const registry::RegistryView& view, GroupId id) {
  std::vector<NodeId> nodes;
  const registry::GroupRecord* const group = view.group(id);
  if (group == nullptr) return nodes;
  for (const registry::MemberRecord& member : group->members) {
    if (member.voter && !member.leaving) nodes.push_back(member.replica.node());
  }
  return nodes;
}

/// A full disk must not keep the node closed. The next start then repeats the step.
void warn_unless_saved(env::Environment& env, const Status& saved) {
  if (!saved) env.event_log().warn("the epoch is not saved", {{"reason", saved.message()}});
}

}  // namespace

Result<bool> EpochKeeper::open(const NodeOptions& options, uint64_t declared_s) {
  self_ = options.id;
  state_dir_ = options.state_dir;
  Result<state_dir::FoundEpoch> found = state_dir::FoundEpoch{{.number = 0}};
  if (node_.facts().boot_count > 1) {
    found = state_dir::read_epoch_file(env_.file_system(), state_dir_);
  }
  if (!found) {
    return Status(found.status().code(),
                  found.status().message() +
                      ": delete that file, and add -restored_at if the cluster starts from copies");
  }
  const EpochRecord first = record_at_start(*found, declared_s);
  warn_unless_saved(env_, state_dir::write_epoch_file(env_.file_system(), state_dir_, first));
  if (first.evidence == CopyEvidence::kNoticed) {
    env_.event_log().warn("the state directory is a copy",
                          {{"effect", "no keys are served until most registry voters respond"}});
  }
  const MutexLock lock(mutex_);
  record_ = first;
  return first.is_closed;
}

void EpochKeeper::start(Task on_open) {
  on_open_ = std::move(on_open);
  executor_ = &node_.host().executor(0);
  on_registry_changed();
}

void EpochKeeper::stop() {
  env::Executor* const executor = executor_.exchange(nullptr);
  if (executor == nullptr) return;
  executor->run_and_wait([this] {
    lifetime_.end();
    raiser_.reset();
  });
}

void EpochKeeper::on_replicas_exist() {
  has_replicas_ = true;
  on_registry_changed();
}

void EpochKeeper::on_registry_changed() {
  if (env::Executor* const executor = executor_) {
    executor->post(if_alive(lifetime_, [this] { advance(); }));
  }
}

std::string EpochKeeper::describe() const { return state_dir::encode_epoch_file({record()}); }

bool EpochKeeper::expects_epoch() const {
  const auto view = node_.controller().view();
  const EpochRecord own = record_in_epoch(record(), view->epoch());
  return has_feature(view->cluster_version(), Feature::kEpochs) &&
         decide_about_copy(own, voting_nodes(*view, registry::kRegistryGroup), {{self_, own}}) ==
             CopyVerdict::kNewHistory;
}

EpochRecord EpochKeeper::record() const {
  const MutexLock lock(mutex_);
  return record_;
}

void EpochKeeper::advance() {
  if (is_busy_ || !has_replicas_) return;
  const EpochRecord present = record();
  EpochRecord next = record_in_epoch(present, node_.controller().view()->epoch());
  if (next.raise_ms == raised_ms_) next.raise_ms = 0;
  if (next.evidence == CopyEvidence::kNone && next.raise_ms == 0) next.is_closed = false;
  if (next != present) return save(next);

  if (present.raise_ms != raising_ms_) {
    raiser_.reset();
    raising_ms_ = 0;
  }
  // A node that was not copied stays open while it raises, because one group without a majority
  // would otherwise stop the whole running cluster.
  if (!present.is_closed && on_open_) std::exchange(on_open_, nullptr)();
  if (present.evidence != CopyEvidence::kNone) return examine_copy();
  if (present.raise_ms == 0 || raiser_) return;
  is_busy_ = true;
  const auto view = node_.controller().view();
  std::vector<NodeId> nodes;
  for (const registry::NodeRecord& node : view->nodes()) nodes.push_back(node.id);
  ask_nodes(nodes, [this](EpochRecords records) { raise(std::move(records)); });
}

void EpochKeeper::resume() {
  is_busy_ = false;
  advance();
}

void EpochKeeper::resume_later() {
  node_.host().executor(0).run_at(env_.clock().now() + kEpochRetryNs,
                                  if_alive(lifetime_, [this] { resume(); }));
}

void EpochKeeper::save(const EpochRecord& next) {
  is_busy_ = true;
  auto saved = if_alive(lifetime_, [this, next](const Status& status) {
    warn_unless_saved(env_, status);
    {
      const MutexLock lock(mutex_);
      record_ = next;
    }
    resume();
  });
  node_.host().pool().post(
      env::BlockingPool::Lane::kUrgent,
      [&fs = env_.file_system(), directory = state_dir_, next,
       done = env::posted_to(node_.host().executor(0), std::move(saved))]() mutable {
        done(state_dir::write_epoch_file(fs, directory, next));
      });
}

void EpochKeeper::ask_nodes(const std::vector<NodeId>& nodes, Callback<void(EpochRecords)> done) {
  struct Round {
    EpochRecords records;
    size_t missing = 1;
    Callback<void(EpochRecords)> done;

    void count_response() {
      if (--missing == 0) done(std::move(records));
    }
  };
  const auto round = std::make_shared<Round>(Round{{{self_, record()}}, 1, std::move(done)});
  host::NodeHost& host = node_.host();
  for (const NodeId node : nodes) {
    if (node == self_) continue;
    ++round->missing;
    host.ask(
        node, wire::RequestKind::kAdmin, SharedBytes::copy_of(kEpochQuery), kEpochQueryTimeoutNs,
        host.executor(0), if_alive(lifetime_, [round, node](const Result<CallPayload>& response) {
          const auto file = response ? state_dir::decode_epoch_file(response->body) : std::nullopt;
          if (file) round->records[node] = file->record;
          round->count_response();
        }));
  }
  round->count_response();
}

/// The registry is read after the voters have responded. A voter drops its evidence when it sees a
/// new epoch, and this order makes sure that this node then sees that epoch too.
void EpochKeeper::examine_copy() {
  is_busy_ = true;
  const auto read_registry = [this](EpochRecords records) {
    auto then = if_alive(lifetime_, [this, records = std::move(records)](const Status& read) {
      read ? decide(records) : resume_later();
    });
    node_.host().read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
                      [then = env::posted_to(node_.host().executor(0), std::move(then))](
                          const host::ReadPermit& permit) mutable { then(permit.status); });
  };
  if (record().evidence == CopyEvidence::kDeclared) return read_registry({});
  ask_nodes(voting_nodes(*node_.controller().view(), registry::kRegistryGroup), read_registry);
}

void EpochKeeper::decide(const EpochRecords& records) {
  const auto view = node_.controller().view();
  EpochRecord own = record();
  if (record_in_epoch(own, view->epoch()) != own) return resume();
  if (!has_feature(view->cluster_version(), Feature::kEpochs)) return decide_without_epochs();
  switch (decide_about_copy(own, voting_nodes(*view, registry::kRegistryGroup), records)) {
    case CopyVerdict::kUndecided:
      return resume_later();
    case CopyVerdict::kSameHistory:
      env_.event_log().info("the other nodes continue the history, so no epoch begins");
      own.evidence = CopyEvidence::kNone;
      return save(own);
    case CopyVerdict::kNewHistory:
      // All nodes name the same previous epoch, so only the first of their commands has an effect.
      return node_.controller().change(
          registry::BeginEpoch{view->epoch().text(), static_cast<uint32_t>(env_.random_u64())}, {},
          node_.host().executor(0), if_alive(lifetime_, [this](const cluster::ChangeResult& begun) {
            begun.status ? resume() : resume_later();
          }));
  }
}

/// Nothing makes the nodes agree below Feature::kEpochs, except the time that the operator gives.
void EpochKeeper::decide_without_epochs() {
  EpochRecord own = record();
  if (own.evidence == CopyEvidence::kDeclared) {
    // If the copies are from the previous release, the version rises in a moment.
    const env::MonotonicTime now = env_.clock().now();
    if (!upgrade_deadline_) upgrade_deadline_ = now + kUpgradePatienceNs;
    if (now < *upgrade_deadline_) return resume_later();
    own.raise_ms = own.declared_s * 1'000;
  }
  own.evidence = CopyEvidence::kNone;
  save(own);
}

void EpochKeeper::raise(EpochRecords records) {
  const EpochRecord own = record();
  env_.event_log().warn("raising revisions after the start from copies",
                        {{"epoch", node_.controller().view()->epoch().text()}});
  // Only secure nodes report their keys.
  if (!node_.controller().view()->keys()->nodes.empty()) {
    env_.event_log().warn(
        "the copies may have older access rights",
        {{"advice", returned_rights_warning("after the directories were copied")}});
  }
  upkeep::RevisionRaiser::Options options;
  options.restored_ms = raising_ms_ = own.raise_ms;
  options.is_raised = [this, own, records = std::move(records)](GroupId group) {
    return is_raised_by_others(own, voting_nodes(*node_.controller().view(), group), records);
  };
  options.on_waiting = [this, next = env_.clock().now() + kRaisingWarningNs](
                           size_t groups, GroupId last, const Status& why) mutable {
    if (env_.clock().now() < next) return;
    next = env_.clock().now() + kRaisingWarningNs;
    env_.event_log().warn("revisions are not raised yet",
                          {{"groups", std::to_string(groups)},
                           {"group", to_string(last)},
                           {"reason", why.message()},
                           {"advice", "start all nodes, or recover the groups that are lost"}});
  };
  options.on_done = [this] {
    env_.event_log().info("revisions raised");
    raised_ms_ = raising_ms_;
    on_registry_changed();  // In a task of its own, because the next step destroys the raiser.
  };
  raiser_ =
      std::make_unique<upkeep::RevisionRaiser>(node_.host(), env_.clock(), std::move(options));
  resume();
}

}  // namespace multiraft::node
