#include "cluster/recovery/copy_saver.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "cluster/recovery/unused_group.h"
#include "kv/reader_of.h"

namespace multiraft::cluster {

struct CopySaver::Job {
  host::NodeHost& node;
  SetAsideStore& store;
  bool has_keyspace;
  SetAsideCopy copy;
  /// Receives false if the replica has no state that could be saved.
  Callback<void(Result<bool>)> done;
  std::unique_ptr<SnapshotReader> state = {};
  std::unique_ptr<host::SnapshotFileWriter> file = {};

  /// Returns true when the file is complete.
  Result<bool> write_chunk() {
    MR_ASSERT(state != nullptr);
    // The logs of the other groups need the remaining space.
    if (node.disk().low()) return node.disk().no_space_status();
    if (!file) {
      auto begun = store.begin(copy);
      if (!begun) return begun.status();
      file = std::move(*begun);
    }
    std::string chunk;
    MR_RETURN_IF_ERROR(state->next(limits::kSnapshotChunkBytes, chunk));
    MR_RETURN_IF_ERROR(chunk.empty() ? store.finish(copy, *file) : file->append(chunk));
    return chunk.empty();
  }
};

void CopySaver::save_replica(GroupId group, ReplicaId replica, Task saved, uint32_t failures) {
  auto done = [=, this, saved = std::move(saved)](const Status& status) mutable {
    if (status) return saved();
    const Backoff pauses(context_.timing.election_ns, 60 * context_.timing.election_ns);
    context_.after(pauses.after_ns(failures + 1), [=, this, saved = std::move(saved)]() mutable {
      save_replica(group, replica, std::move(saved), failures + 1);
    });
  };
  // The replica retires before its turn comes, because it must stop serving its history now, and
  // because applying its log must not delay the other copies. An error recurs in its turn.
  context_.host.retire(group, replica,
                       context_.guard_posted<host::ReadPermit>(
                           [=, this, done = std::move(done)](const host::ReadPermit&) mutable {
                             enqueue({group, replica, /*is_remnant=*/false, std::move(done)});
                           }));
}

void CopySaver::save_remnant(GroupId range, ReplicaId replica, Callback<void(Status)> done) {
  enqueue({range, replica, /*is_remnant=*/true, std::move(done)});
}

void CopySaver::enqueue(Request request) {
  queue_.push_back(std::move(request));
  if (step_.is(Step::kIdle)) start_next();
}

void CopySaver::start_next() {
  step_.advance({Step::kIdle}, Step::kSavingFirst);
  MR_ASSERT(!queue_.empty());
  const Request& request = queue_.front();
  CopyLabel label{request.is_remnant, context_.unix_ms()};
  if (const auto* store = context_.followed->store(request.group)) label.store = *store;
  auto job = std::make_unique<Job>(
      Job{context_.host,
          store_,
          has_keyspace_,
          {request.group, request.replica, {}, {}, label},
          context_.guard_posted<Result<bool>>([this](const auto& saved) { end_first(saved); })});
  auto read = [job = std::move(job)](const host::ReadPermit& permit) mutable {
    take_snapshot(std::move(job), permit);
  };
  if (request.is_remnant) return context_.host.inspect(request.group, std::move(read));
  context_.host.retire(request.group, request.replica, std::move(read));
}

void CopySaver::take_snapshot(std::unique_ptr<Job> job, const host::ReadPermit& permit) {
  if (permit.status.code() == StatusCode::kNotFound) return job->done(false);
  if (!permit.status) return job->done(permit.status);
  if (!permit.state_machine->applied_index()) return job->done(false);
  auto state = permit.state_machine->snapshot();
  if (job->has_keyspace) {
    const kv::RangeDescriptor keys = kv::reader_of(*permit.state_machine)->descriptor();
    // The rows of a range that was merged on this node belong to its neighbour.
    if (keys.frozen && state.status().code() == StatusCode::kUnavailable) return job->done(false);
    // Every node has a replica of group 1, and health would ask operators to review its copy.
    if (job->copy.group == registry::kDefaultGroup && holds_no_data(*permit.state_machine)) {
      return job->done(false);
    }
    CopyLabel& label = job->copy.label;
    if (keys.kind == kv::RangeDescriptor::Kind::kStore && !label.store) label.store.emplace();
    if (is_range_group(job->copy.group)) {
      label.version = keys.version;
      label.start = keys.start;
      label.end = keys.end;
    }
  }
  if (!state) return job->done(state.status());
  job->state = std::move(*state);
  job->copy.index = job->state->applied_index();
  job->copy.term = job->state->applied_term();
  write_later(std::move(job));
}

/// Each chunk is a task of its own, so that a large copy does not delay a shutdown.
void CopySaver::write_later(std::unique_ptr<Job> job) {
  env::BlockingPool& pool = job->node.pool();
  pool.post(env::BlockingPool::Lane::kBulk, [job = std::move(job)]() mutable {
    const Result<bool> is_complete = job->write_chunk();
    if (is_complete && !*is_complete) return write_later(std::move(job));
    job->state.reset();
    job->file.reset();
    job->done(is_complete);
  });
}

void CopySaver::end_first(const Result<bool>& is_saved) {
  step_.advance({Step::kSavingFirst}, Step::kIdle);
  Request request = std::move(queue_.front());
  queue_.pop_front();
  if (!queue_.empty()) start_next();
  const std::string copy = "group " + to_string(request.group) + ": this node's former copy ";
  if (!is_saved) {
    context_.log(raft::LogLevel::kError,
                 copy + "cannot be set aside, so the node keeps the replica and will retry: " +
                     is_saved.status().message());
  } else if (*is_saved) {
    context_.log(raft::LogLevel::kWarn, copy + "was set aside: see multiraftctl set-aside list");
  }
  request.done(is_saved.status());
}

}  // namespace multiraft::cluster
