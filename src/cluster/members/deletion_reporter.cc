#include "cluster/members/deletion_reporter.h"

#include <algorithm>
#include <utility>

namespace multiraft::cluster {
namespace {

constexpr size_t kReplicasPerReport = 1'000;

}  // namespace

void DeletionReporter::look() {
  const std::shared_ptr<const registry::RegistryView> view = context_.followed;
  if (busy_ || view->remaining().empty()) return;
  const registry::NodeRecord* self = view->node(context_.self);
  if (!self || self->uuid != context_.uuid) return;
  std::vector<registry::RemainingReplica> gone;
  uint32_t floor = 0;
  for (const registry::RemainingReplica& remaining : view->remaining()) {
    const ReplicaId replica = remaining.replica;
    if (replica.node() != context_.self || replicas_.holds(remaining.group, replica)) continue;
    // Raising the serial floor would prevent the creation of an older replica that is still wanted.
    if (replica.serial() >= replicas_.oldest_wanted()) continue;
    gone.push_back(remaining);
    floor = std::max(floor, replica.serial());
    if (gone.size() == kReplicasPerReport) break;
  }
  if (gone.empty()) return;
  busy_ = true;
  // A replica that was never created here must not be created later from an old copy of the
  // registry. Several such replicas could act for a new group with the same number.
  files_.raise_floor(floor, [this, gone = std::move(gone)]() mutable { report(std::move(gone)); });
}

void DeletionReporter::report(std::vector<registry::RemainingReplica> gone) {
  context_.propose(registry::ReplicasDestroyed{std::move(gone)}, [this](const Outcome& outcome) {
    if (outcome) backoff_.reset();
    // This node's view may be outdated.
    context_.after(backoff_.next_ns(context_.random), [this] {
      busy_ = false;
      look();
    });
  });
}

}  // namespace multiraft::cluster
