#include "host/worker/log_merge.h"

#include <memory>

#include "base/coverage.h"
#include "base/limits.h"
#include "host/worker/worker_count.h"
#include "log/log_filler.h"

namespace multiraft::host {
namespace {

class LogMerge {
 public:
  LogMerge(env::Environment& env, env::Executor& owner, const std::string& state_dir, uint32_t logs,
           uint64_t segment_bytes)
      : env_(env),
        owner_(owner),
        state_dir_(state_dir),
        logs_(logs),
        segment_bytes_(segment_bytes),
        first_(env, owner, log_directory_of(state_dir, 0), segment_bytes) {}

  Result<std::vector<uint64_t>> copy_all(uint64_t bytes_max) {
    MR_RETURN_IF_ERROR(first_.open());
    std::vector<uint64_t> sequences{first_.log().durable_sequence()};
    // An earlier attempt may have left copies, and their originals may have changed since.
    for (const GroupId group : first_.log().groups()) {
      if (worker_of_group(group, logs_) == 0) continue;
      MR_RETURN_IF_ERROR(first_.log().remove_group(group, nullptr));
    }
    MR_RETURN_IF_ERROR(first_.sync());
    std::vector<std::unique_ptr<log::LogFiller>> others;
    uint64_t bytes = 0;
    for (uint32_t i = 1; i < logs_; ++i) {
      others.push_back(std::make_unique<log::LogFiller>(
          env_, owner_, log_directory_of(state_dir_, i), segment_bytes_));
      MR_RETURN_IF_ERROR(others.back()->open());
      sequences.push_back(others.back()->log().durable_sequence());
      bytes += others.back()->log().retained().bytes;
    }
    if (bytes > bytes_max) {
      return Status(StatusCode::kTooLarge,
                    "copying their " + std::to_string(bytes / limits::kMiB) +
                        " MiB would delay this start too long. They shrink while all nodes are up");
    }
    MR_RETURN_IF_ERROR(check_space(bytes));
    for (const auto& other : others) {
      for (const GroupId group : other->log().groups()) {
        MR_RETURN_IF_ERROR(copy(*other->log().group(group)));
      }
    }
    MR_RETURN_IF_ERROR(first_.sync());
    return sequences;
  }

 private:
  /// Copies that fill the disk would stop the node, although it can go on without them.
  Status check_space(uint64_t bytes) {
    const Result<env::SpaceInfo> space = env_.file_system().space(state_dir_);
    if (!space) return space.status();
    const uint64_t needed = 2 * (bytes + segment_bytes_);
    if (space->free_bytes >= needed) return Status::ok();
    return {StatusCode::kNoSpace,
            "that needs " + std::to_string(needed / limits::kMiB + 1) + " MiB of free disk space"};
  }

  Status copy(log::GroupLog& group) {
    MR_RETURN_IF_ERROR(first_.create(group.group(), group.replica(), group.log_start(),
                                     group.initial_state().hard_state,
                                     group.announced_install().get()));
    for (LogIndex next = group.first_index(); next <= group.last_index();) {
      const auto entries = group.entries_now(next, group.last_index() + 1, limits::kMiB);
      if (!entries) return entries.status();
      for (const raft::Entry& entry : *entries) {
        MR_RETURN_IF_ERROR(first_.append(group.group(), entry));
      }
      next = next + entries->size();
    }
    return Status::ok();
  }

  env::Environment& env_;
  env::Executor& owner_;
  const std::string& state_dir_;
  const uint32_t logs_;
  const uint64_t segment_bytes_;
  log::LogFiller first_;
};

}  // namespace

Result<std::vector<uint64_t>> merge_logs(env::Environment& env, const std::string& state_dir,
                                         uint32_t logs, uint64_t segment_bytes,
                                         uint64_t bytes_max) {
  const std::unique_ptr<env::Executor> owner = env.start_executor("log-merge");
  Result<std::vector<uint64_t>> sequences = std::vector<uint64_t>();
  owner->run_and_wait([&] {
    sequences = LogMerge(env, *owner, state_dir, logs, segment_bytes).copy_all(bytes_max);
  });
  if (!sequences) return sequences;
  MR_RETURN_IF_ERROR(record_merged_logs(env.file_system(), state_dir));
  MR_COVERAGE("logs of the workers merged");
  return sequences;
}

}  // namespace multiraft::host
