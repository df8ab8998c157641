#include "continuous/follower.h"

#include <absl/strings/str_cat.h>

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "base/backoff.h"
#include "client/problem.h"
#include "continuous/catalog.h"
#include "continuous/identification.h"
#include "continuous/recorder.h"
#include "continuous/workplace.h"
#include "env/unnamed_file.h"

namespace multiraft::continuous {
namespace {

/// Once a follower has worked, any other error of its storage may be an outage: a proxy returns
/// 404, a mount is disconnected, or credentials are being replaced.
Status as_outage(const Status& error) {
  const StatusCode code = error.code();
  const bool is_refusal = code == StatusCode::kConflict || code == StatusCode::kAlreadyExists ||
                          code == StatusCode::kUnsupported;
  return is_refusal ? error : Status(StatusCode::kUnavailable, error.message());
}

}  // namespace

struct Follower::Turn {
  std::shared_ptr<backup::Clients> clients;
  std::optional<Workplace> place{};
  std::optional<Recorder> recorder{};
};

Follower::Follower(MakeClients make_clients, storage::Storage& storage, FollowOptions options)
    : make_clients_(std::move(make_clients)),
      storage_(storage),
      options_(std::move(options)),
      clients_(make_clients_()),
      snapshots_(clients_->make(), clients_->environment(), {.is_backup = true}),
      reporter_(*clients_, options_),
      client_(clients_->make()),
      pacing_(options_.base_every_ns),
      finisher_(clients_->environment().start_blocking_executor("backup-finish")) {
  MR_ASSERT(options_.groups_every_ns > 0);
}

Follower::~Follower() { finisher_->stop(); }

backup::Failure Follower::run() {
  env::Environment& env = clients_->environment();
  if (const auto file = env::create_unnamed_file(env, options_.temporary_directory); !file) {
    return Status(StatusCode::kIoError,
                  file.status().message() + ". Set TMPDIR to a directory that can be written");
  }
  for (;;) {
    backup::Failure end = take_turn();
    reporter_.note_result(Duty::kStream, backup::status_of(end));
    reporter_.release();
    if (end.status().code() != StatusCode::kCancelled) return end;
    const MutexLock lock(mutex_);
    if (is_closed_) return end;
  }
}

backup::Failure Follower::take_turn() {
  Identification found;
  backup::MaybeFailure failure = patiently(
      *clients_, [&] { return examine(/*has_turn=*/false, found); },
      [this] {
        if (!name_.empty()) reporter_.announce(name_);
      });
  // No follower will ever use a name that was guessed for the location of another backup.
  if (failure && failure->status().code() == StatusCode::kConflict && !name_.empty() &&
      discard_unused_record(*client_, name_)) {
    options_.log("if health reports " + name_ + ", run multiraftctl backup forget " + name_);
  }
  if (failure) return *failure;

  const std::shared_ptr<backup::Clients> clients = make_clients_();
  failure = reporter_.acquire(name_, [clients] { clients->stop(); });
  if (failure) return *failure;
  Identity& identity = found.identity;
  failure = patiently(
      *clients, [&] { return claim(identity); },
      [this] {
        reporter_.note_write({StatusCode::kUnavailable, "the location is not claimed"});
      });
  if (failure) return *failure;
  has_begun_ = true;
  reporter_.update([&](Report& report) { report.location_id = identity.id; });
  options_.log("following cluster " + to_string(identity.cluster) + " into " +
               storage_.describe("") + " as " + identity.name);

  const auto turn = std::make_shared<Turn>();
  turn->clients = clients;
  turn->place.emplace(*clients, storage_, reporter_, options_, identity, pacing_);
  turn->recorder.emplace(*turn->place, snapshots_);
  {
    const MutexLock lock(mutex_);
    if (is_closed_) clients->stop();
    turn_ = turn;
  }
  backup::Failure end = turn->recorder->run();
  // Whatever fails after the end of a turn has failed because of it.
  if (Status running = clients->check_running(); !running) end = running;
  clients->stop();
  const MutexLock lock(mutex_);
  turn_.reset();
  return end;
}

backup::MaybeFailure Follower::patiently(const backup::Clients& clients,
                                         absl::FunctionRef<backup::MaybeFailure()> step,
                                         absl::FunctionRef<void()> on_failure) {
  Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  for (bool is_first = true;; is_first = false) {
    backup::MaybeFailure failure = step();
    const Status status = failure ? backup::status_of(*failure) : Status::ok();
    reporter_.note_result(Duty::kStream, status);
    if (!failure) return failure;
    on_failure();
    if (!backup::is_temporary(*failure)) return failure;
    if (is_first) options_.log("retrying: " + status.message());
    if (Status paused = clients.pause(pauses.next_ns()); !paused) return paused;
  }
}

backup::MaybeFailure Follower::examine(bool has_turn, Identification& found) {
  const Result<ClusterId> cluster = backup::ask_cluster(*client_);
  if (client::is_revoked_certificate(cluster.status())) {
    return Status(StatusCode::kInvalidArgument, cluster.status().message());
  }
  if (!cluster) return cluster.status();
  std::vector<Record> records;
  if (backup::MaybeFailure failure = list_records(*client_, records)) return failure;
  if (name_.empty()) {
    name_ = guess_name(records, options_.location);
    reporter_.announce(name_);
  }
  const Result<Identification> result = identify(storage_, options_.location, *cluster, records);
  if (!result) return has_begun_ ? as_outage(result.status()) : result.status();
  found = *result;
  if (has_turn && !found.is_stored) {
    for (const Record& other : backups_besides(records, name_)) {
      options_.log(absl::StrCat(
          "warning: this begins a new backup, but the cluster already has the backup ", other.name,
          " in ", other.location,
          ". If that is a mistake, stop this agent, and run multiraftctl backup forget ", name_));
    }
  }
  if (has_turn || found.identity.name == name_) return std::nullopt;
  backup::MaybeFailure failure = discard_unused_record(*client_, name_);
  if (!failure) name_ = found.identity.name;
  return failure;
}

/// Only the active follower writes the identity, so that two with different keys cannot both begin.
/// With an id in it, 0.4.0 refuses the location, whose new directories it would not see. The id
/// therefore waits until the cluster can no longer be downgraded.
backup::MaybeFailure Follower::claim(Identity& identity) {
  Identification found;
  if (backup::MaybeFailure failure = examine(/*has_turn=*/true, found)) return failure;
  if (found.identity.name != name_) {
    return Status(StatusCode::kCancelled, "another backup agent has begun the location meanwhile");
  }
  identity = found.identity;
  if (found.is_stored) return std::nullopt;
  const Result<uint64_t> last_sequence = read_last_sequence(storage_);
  if (!last_sequence)
    return has_begun_ ? as_outage(last_sequence.status()) : last_sequence.status();
  const bool keeps_first_format =
      identity.id.empty() && *last_sequence == 0 && !reporter_.record().has_details;
  if (keeps_first_format) {
    const auto stored = read_identity(storage_);
    if (stored && *stored == identity) return std::nullopt;
  }
  env::Environment& env = clients_->environment();
  while (!keeps_first_format && identity.id.size() < 32) {
    absl::StrAppend(&identity.id, absl::Hex(env.random_u64(), absl::kZeroPad16));
  }
  const Status written = storage::write_small(storage_, kIdentityFile, encode(identity));
  if (written) return std::nullopt;
  return has_begun_ ? as_outage(written) : written;
}

void Follower::close() {
  std::shared_ptr<Turn> turn;
  {
    const MutexLock lock(mutex_);
    if (!std::exchange(is_closed_, true)) turn = turn_;
    is_finishing_ |= turn != nullptr;
  }
  if (turn) {
    const std::shared_ptr<backup::Clients> clients = turn->clients;
    // A storage that hangs cannot be interrupted, so another thread does the work.
    finisher_->post([this, turn = std::move(turn)] {
      const Status finished = reporter_.is_stuck()
                                  ? Status(StatusCode::kUnavailable, "the backup is not advancing")
                                  : turn->recorder->finish();
      if (!finished && finished.code() != StatusCode::kCancelled) {
        options_.log("cannot save a last restore point: " + finished.message());
      }
      const MutexLock lock(mutex_);
      is_finishing_ = false;
      changed_.notify_all();
    });
    bool is_finished = false;
    {
      const MutexLock lock(mutex_);
      is_finished = changed_.wait_for(mutex_, std::chrono::nanoseconds(kLastPointPatienceNs),
                                      [this]() MR_REQUIRES(mutex_) { return !is_finishing_; });
    }
    if (!is_finished) options_.log("stopping, although the last changes are not all saved");
    clients->stop();
  }
  reporter_.release();
  snapshots_.close();
  clients_->stop();
}

}  // namespace multiraft::continuous
