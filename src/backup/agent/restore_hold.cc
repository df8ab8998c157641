#include "backup/agent/restore_hold.h"

#include <utility>

#include "backup/agent/retention.h"
#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

constexpr int64_t kHoldRenewalNs = 3'600 * env::kSecond;

/// Empty if the period is unknown.
std::string time_left_sentence(env::Environment& env, storage::Storage& storage,
                               const RestorePlan& plan) {
  const Result<RetentionFiles> files = RetentionFiles::list(storage);
  if (!files || files->keeps.empty()) return "";
  const uint64_t keep_ms = files->keeps.back().keep_ms;
  const uint64_t until_ms = plan.point.time_ms + keep_ms + grace_ms(keep_ms);
  const uint64_t now_ms = wall_ms(env.clock());
  if (until_ms <= now_ms) return " A running backup agent may remove the point at any time.";
  const std::string sets =
      plan.groups ? ", but may remove its copy of the users and groups once it has saved " +
                        std::to_string(kInterimSetsKept) + " later ones, which can take a few hours"
                  : "";
  return " A running backup agent keeps the point for at least " +
         rough_duration(until_ms - now_ms) + sets + ".";
}

}  // namespace

RestoreHold::RestoreHold(env::Environment& env, storage::Storage& storage, const RestorePlan& plan,
                         const backup::Progress& log)
    : env_(env),
      storage_(storage),
      // A plan may lead past newer bases, so its first change file tells where it begins.
      segment_(plan.changes.empty() ? plan.point.segment : plan.changes.front().segment),
      thread_(env.start_executor("restore-hold")) {
  Status written;
  thread_->run_and_wait([&] {
    written = write();
    schedule_renewal();
  });
  if (written || !log) return;
  log("warning: the restore point is not protected from retention (" + written.message() + ")." +
      time_left_sentence(env, storage, plan) +
      " If the restore may take longer, stop the agent, or allow this command to write to " +
      storage.describe(kRetentionDirectory));
}

RestoreHold::~RestoreHold() {
  bool is_kept = false;
  thread_->run_and_wait([&] { is_kept = is_kept_; });
  if (!is_kept) release();
  thread_->stop();
}

void RestoreHold::keep() {
  thread_->run_and_wait([this] { is_kept_ = true; });
}

void RestoreHold::release() {
  thread_->run_and_wait([this] {
    if (timer_ != 0) thread_->cancel(std::exchange(timer_, 0));
    // A file that cannot be removed expires.
    if (file_) (void)storage_.remove(file_->path());
    file_.reset();
  });
}

/// The new file exists before the old one goes, so the point is held at all times.
Status RestoreHold::write() {
  const HoldFile file{segment_, wall_ms(env_.clock()), static_cast<uint32_t>(env_.random_u64())};
  MR_RETURN_IF_ERROR(storage::write_small(storage_, file.path(), ""));
  if (file_) (void)storage_.remove(file_->path());
  file_ = file;
  return Status::ok();
}

void RestoreHold::schedule_renewal() {
  timer_ = thread_->run_at(env_.clock().now() + kHoldRenewalNs, [this] {
    // The last file lasts for many more attempts.
    (void)write();
    schedule_renewal();
  });
}

}  // namespace multiraft::agent
