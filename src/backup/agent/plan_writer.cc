#include "backup/agent/plan_writer.h"

#include <atomic>
#include <memory>
#include <vector>

#include "backup/agent/conditional_writer.h"
#include "backup/workers.h"
#include "base/mutex.h"

namespace multiraft::agent {
namespace {

/// For one request: long enough for an election, a move, or the compaction that frees space.
constexpr int64_t kWritePatienceNs = 300 * env::kSecond;
constexpr size_t kFencedRequestsAtOnce = 4;

}  // namespace

Status write_plan(backup::Clients& clients, const RollbackPlan& plan, const Fence* fence,
                  const backup::ClusterClock& clock, const backup::Progress& progress) {
  using Stage = RollbackPlan::Stage;
  env::Environment& env = clients.environment();
  backup::Meter meter(env, progress, "restoring", "keys", plan.writes());
  std::vector<std::unique_ptr<client::Client>> senders(fence ? kFencedRequestsAtOnce : 1);
  for (auto& sender : senders) sender = clients.make();
  std::atomic<bool> has_failed{false};

  const auto send = [&](client::Client& sender, const std::vector<PlannedWrite>& batch) -> Status {
    client_api::RetryingClient client(sender, env, clients.patience(kWritePatienceNs));
    const env::MonotonicTime deadline = env.clock().now() + kWritePatienceNs;
    for (;;) {
      const client_api::MaybeFailure failure =
          fence != nullptr ? write_behind_fence(client, *fence, batch)
                           : write_unless_changed(client, batch, clock.now_ms());
      if (!failure) return Status::ok();
      const Status error = client_api::status_of(*failure);
      if (!client_api::has_code(*failure, "no_space")) return error;
      if (!plan.frees_space() || has_failed || env.clock().now() >= deadline) {
        return {StatusCode::kNoSpace, error.message()};
      }
      meter.say("waiting until the cluster has freed the space of the removed values");
      MR_RETURN_IF_ERROR(clients.pause(env::kSecond));
    }
  };
  for (const Stage stage : {Stage::kDeletions, Stage::kShrinking, Stage::kGrowing}) {
    Mutex mutex;
    RollbackPlan::Cursor cursor(plan, stage);
    const auto next_batch = [&] {
      const MutexLock lock(mutex);
      return cursor.next_batch(fence != nullptr ? kFencedWritesMax : kConditionalWritesMax);
    };
    const auto send_batches = [&](size_t index) -> Status {
      while (!has_failed) {
        const Result<std::vector<PlannedWrite>> batch = next_batch();
        if (batch && batch->empty()) break;
        const Status sent = batch ? send(*senders[index], *batch) : batch.status();
        if (!sent) {
          has_failed = true;
          return sent;
        }
        for (const PlannedWrite& write : *batch) {
          meter.add_bytes(write.key.size() + (write.value ? write.value->size() : 0));
          meter.add_done();
        }
      }
      return Status::ok();
    };
    MR_RETURN_IF_ERROR(backup::run_parallel(env, senders.size(), senders.size(), send_batches));
  }
  return Status::ok();
}

}  // namespace multiraft::agent
