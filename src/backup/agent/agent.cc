#include "backup/agent/agent.h"

#include <absl/strings/str_cat.h>

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/histories.h"
#include "backup/agent/identification.h"
#include "backup/agent/location_copies.h"
#include "backup/agent/recorder.h"
#include "backup/agent/workplace.h"
#include "backup/answers.h"
#include "backup/outage.h"
#include "base/backoff.h"
#include "base/returned_rights.h"
#include "client/api/backups.h"
#include "client/problem.h"
#include "env/unnamed_file.h"

namespace multiraft::agent {
namespace {

/// Once an agent has worked, any other error of its storage may be an outage: a proxy returns
/// 404, a mount is disconnected, or credentials are being replaced.
Status as_outage(const Status& error) {
  const StatusCode code = error.code();
  const bool is_refusal = code == StatusCode::kConflict || code == StatusCode::kAlreadyExists ||
                          code == StatusCode::kUnsupported;
  return is_refusal ? error : Status(StatusCode::kUnavailable, error.message());
}

/// Also succeeds if the cluster has already left that epoch.
client_api::MaybeFailure begin_epoch_after(client::Client& client, const std::string& previous) {
  Result<client::Response> response = client.call(client_api::begin_epoch(previous).request);
  if (response && (response->status / 100 == 2 || response->status == 409)) return std::nullopt;
  // The next turn sees whether it has had an effect.
  if (response.status().code() == StatusCode::kUnknownOutcome) return std::nullopt;
  return response;
}

}  // namespace

struct Agent::Turn {
  std::shared_ptr<backup::Clients> clients;
  std::optional<Workplace> place{};
  std::optional<Recorder> recorder{};
};

Agent::Agent(MakeClients make_clients, storage::Storage& storage, FollowOptions options)
    : make_clients_(std::move(make_clients)),
      storage_(storage),
      options_(std::move(options)),
      clients_(make_clients_()),
      snapshots_(clients_->make(), clients_->environment(), {.is_backup = true}),
      reporter_(*clients_, options_),
      client_(clients_->make()),
      pacing_(options_.base_every_ns),
      finisher_(clients_->environment().start_blocking_executor("backup-finish")),
      helping_(clients_->environment(), "backup-help", [this] {
        constexpr int64_t kHelpPollNs = 2 * env::kSecond;
        if (reporter_.is_standing_by() && clients_->check_running()) helper_.help();
        return clients_->environment().clock().now() + kHelpPollNs;
      }) {
  MR_ASSERT(options_.groups_every_ns > 0);
}

Agent::~Agent() {
  clients_->stop();
  helping_.stop();
  finisher_->stop();
}

client_api::Failure Agent::run() {
  env::Environment& env = clients_->environment();
  if (const auto file = env::create_unnamed_file(env, options_.temporary_directory); !file) {
    const MutexLock lock(mutex_);
    owes_last_point_ = false;
    return Status(StatusCode::kIoError,
                  file.status().message() + ". Set TMPDIR to a directory that can be written");
  }
  helping_.wake();
  for (;;) {
    client_api::Failure end = take_turn();
    reporter_.note_result(Duty::kStream, client_api::status_of(end));
    reporter_.release();
    const MutexLock lock(mutex_);
    if (end.status().code() == StatusCode::kCancelled && !is_closed_) continue;
    owes_last_point_ = false;
    return end;
  }
}

client_api::Failure Agent::take_turn() {
  Identification found;
  client_api::MaybeFailure failure = retry_and_report(
      *clients_, [&] { return examine(/*has_turn=*/false, found); },
      [this] {
        if (!name_.empty()) reporter_.announce(name_);
      });
  // No agent will ever use a name that was guessed for the location of another backup.
  if (failure && failure->status().code() == StatusCode::kConflict && !name_.empty() &&
      discard_unused_record(*client_, name_)) {
    options_.log("if health reports " + name_ + ", run multiraftctl backup forget " + name_);
  }
  if (failure) return *failure;
  if (options_.on_ready) options_.on_ready();

  const std::shared_ptr<backup::Clients> clients = make_clients_();
  failure = acquire(found.identity, [clients] { clients->stop(); });
  if (failure) return *failure;
  Identity& identity = found.identity;
  std::optional<Lineage> lineage;
  failure = retry_and_report(
      *clients, [&] { return claim(identity, lineage); },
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
  turn->place.emplace(*clients, storage_, reporter_, options_, identity, pacing_,
                      std::move(lineage));
  turn->recorder.emplace(*turn->place, snapshots_);
  {
    const MutexLock lock(mutex_);
    if (is_closed_) clients->stop();
    turn_ = turn;
  }
  client_api::Failure end = turn->recorder->run();
  // Whatever fails after the end of a turn has failed because of it.
  if (Status running = clients->check_running(); !running) end = running;
  clients->stop();
  const MutexLock lock(mutex_);
  turn_.reset();
  return end;
}

client_api::MaybeFailure Agent::retry_and_report(const backup::Clients& clients,
                                                 absl::FunctionRef<client_api::MaybeFailure()> step,
                                                 absl::FunctionRef<void()> on_failure) {
  client_api::Patience patience = clients.patience();
  patience.pause_min_ns = 200 * env::kMillisecond;
  patience.may_pass = backup::is_outage;
  patience.on_outage = [this](const client_api::Failure& failure) {
    options_.log("retrying: " + client_api::status_of(failure).message());
  };
  return retry(clients.environment(), patience, [&] {
    client_api::MaybeFailure failure = step();
    reporter_.note_result(Duty::kStream, failure ? client_api::status_of(*failure) : Status::ok());
    if (failure) on_failure();
    return failure;
  });
}

client_api::MaybeFailure Agent::examine(bool has_turn, Identification& found) {
  const Result<ClusterId> cluster = backup::ask_cluster(*client_);
  if (client::is_revoked_certificate(cluster.status())) {
    return Status(StatusCode::kInvalidArgument, cluster.status().message());
  }
  if (!cluster) return cluster.status();
  std::vector<Record> records;
  if (client_api::MaybeFailure failure = list_records(*client_, records)) return failure;
  if (name_.empty()) {
    name_ = guess_name(records, options_.location);
    reporter_.announce(name_);
  }
  const Result<Identification> result = identify(storage_, options_.location, *cluster, records);
  if (!result) return storage_error(result.status());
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
  client_api::MaybeFailure failure = discard_unused_record(*client_, name_);
  if (!failure) name_ = found.identity.name;
  return failure;
}

Status Agent::storage_error(const Status& error) const {
  return has_begun_ ? as_outage(error) : error;
}

/// The address proves nothing, because each machine has its own name for a shared volume. A copy
/// that lacks nothing takes the record over like a location that has moved, and it is then the
/// original that falls behind and gets a new identity.
client_api::MaybeFailure Agent::acquire(const Identity& identity, std::function<void()> on_lost) {
  constexpr int64_t kListingDelayNs = 3 * env::kSecond;
  env::Clock& clock = clients_->environment().clock();
  Backoff looks(env::kSecond, 60 * env::kSecond);
  env::MonotonicTime look_at;
  const auto inspect = [&](const Record& record, bool is_free) -> client_api::MaybeFailure {
    if (identity.id.empty() || record.location_id != identity.id) return std::nullopt;
    if (record.location == options_.location) return std::nullopt;
    if (!is_free && clock.now() < look_at) return std::nullopt;
    look_at = clock.now() + looks.next_ns();
    return retry_and_report(
        *clients_,
        [&]() -> client_api::MaybeFailure {
          Result<bool> is_copy = is_behind(storage_, record);
          // A network file system may show a new file late.
          if (is_copy && *is_copy) {
            if (Status paused = clients_->pause(kListingDelayNs); !paused) return paused;
            is_copy = is_behind(storage_, record);
          }
          if (!is_copy) return storage_error(is_copy.status());
          return *is_copy ? separate_copy(identity, record) : std::nullopt;
        },
        [] {});
  };
  return reporter_.acquire(name_, std::move(on_lost), inspect);
}

client_api::MaybeFailure Agent::separate_copy(Identity identity, const Record& original) {
  const Status again(StatusCode::kCancelled, "the location has a new identity");
  const auto segments = load_segments(storage_, identity.epoch);
  if (!segments) return storage_error(segments.status());
  // The new record will not know the old segments, so this is the last chance to judge them.
  const Succession succession =
      original.has_checks ? judge_succession(*segments, identity, original, options_.adopt_epoch)
                          : Succession::kContinue;
  if (succession == Succession::kOtherEpoch || succession == Succession::kOutlived ||
      succession == Succession::kDisplaced) {
    return Status(
        StatusCode::kConflict,
        storage_.describe("") +
            refusal_text(succession, present_epoch(*segments, identity), original.cluster_epoch));
  }
  if (succession == Succession::kDiverged || succession == Succession::kUnrecorded) {
    return Status(StatusCode::kConflict,
                  storage_.describe("") + " is a copy of " + original.location +
                      " that another cluster has continued. Give the agent an empty location");
  }
  // An unmounted volume is behind too, and another agent of this copy may have been faster.
  Identification found;
  if (client_api::MaybeFailure failure = examine(/*has_turn=*/false, found)) return failure;
  if (found.identity != identity || !found.is_stored) return again;
  std::vector<Record> records;
  if (client_api::MaybeFailure failure = list_records(*client_, records)) return failure;
  identity.name = guess_name(records, options_.location);
  identity.id.clear();
  if (client_api::MaybeFailure failure = store_identity(identity)) return failure;
  options_.log(absl::StrCat(storage_.describe(""), " is a copy of ", original.name, " in ",
                            original.location, ", and is now a backup of its own, ", identity.name,
                            ". If it replaces that one, run multiraftctl backup forget ",
                            original.name));
  name_ = identity.name;
  return again;
}

/// Only the active agent writes the identity, so that two with different keys cannot both begin.
client_api::MaybeFailure Agent::claim(Identity& identity, std::optional<Lineage>& lineage) {
  Identification found;
  if (client_api::MaybeFailure failure = examine(/*has_turn=*/true, found)) return failure;
  if (found.identity.name != name_) {
    return Status(StatusCode::kCancelled, "another backup agent has begun the location meanwhile");
  }
  identity = found.identity;
  // Each file is announced before it is written, so a head that is read later has all of ours.
  const auto segments = load_segments(storage_, identity.epoch);
  if (!segments) return storage_error(segments.status());
  if (Status confirmed = reporter_.confirm(); !confirmed) return confirmed;
  Record record = reporter_.record();
  if (!record.has_checks) {
    if (!has_epochs(*segments, identity)) {
      return found.is_stored ? std::nullopt : store_identity(identity);
    }
    return Status(StatusCode::kConflict,
                  storage_.describe("") +
                      " was written at cluster version 7 or later, so this cluster is a copy from "
                      "before that upgrade. Give the agent an empty location");
  }
  if (client_api::MaybeFailure failure = check_succession(*segments, record, identity))
    return failure;
  if (!found.is_stored || identity != found.identity) {
    if (client_api::MaybeFailure failure = store_identity(identity)) return failure;
  }
  const Head first_head{.floor = segments->empty() ? 0 : segments->rbegin()->first.sequence};
  lineage = {record.cluster_epoch, identity.epoch, identity.id,
             Head::parse(record.head).value_or(first_head)};
  lineage->rivals = judge_rivalry(*segments, {*lineage}).rivals;
  record.location_id = identity.id;
  reporter_.bind(record, lineage->follows);
  return std::nullopt;
}

client_api::MaybeFailure Agent::check_succession(const Segments& segments, const Record& record,
                                                 Identity& identity) {
  const Succession succession = judge_succession(segments, identity, record, options_.adopt_epoch);
  const std::string epoch = present_epoch(segments, identity);
  switch (succession) {
    case Succession::kContinue:
      return std::nullopt;
    case Succession::kAdopt:
      if (!segments.empty()) {
        options_.log("the location continues with epoch " + record.cluster_epoch +
                     ". To restore one of its older points, pass --epoch " + epoch);
        options_.log(returned_rights_warning("after this cluster's directories were copied"));
      }
      identity.epoch = record.cluster_epoch;
      return std::nullopt;
    case Succession::kUndecided:
      return Status(StatusCode::kUnavailable,
                    "the agent of epoch " + epoch + " may still be running, so " +
                        storage_.describe("") +
                        " is adopted only if its next restore point does not come");
    case Succession::kDiverged:
      options_.log(storage_.describe("") +
                   " has restore points that the cluster does not know, so the cluster was copied "
                   "or rewound, and begins a new epoch");
      if (client_api::MaybeFailure failure = begin_epoch_after(*client_, record.cluster_epoch)) {
        return failure;
      }
      if (Status paused = clients_->pause(200 * env::kMillisecond); !paused) return paused;
      return Status(StatusCode::kCancelled, "the cluster has a new epoch");
    case Succession::kOtherEpoch:
    case Succession::kOutlived:
    case Succession::kDisplaced:
    case Succession::kUnrecorded:
      break;
  }
  return Status(StatusCode::kConflict,
                storage_.describe("") + refusal_text(succession, epoch, record.cluster_epoch));
}

/// A location of 0.4.0 gets its id here, before any directory with a sequence number. That release
/// would not see such directories, and refuses a location with an id.
client_api::MaybeFailure Agent::store_identity(Identity& identity) {
  env::Environment& env = clients_->environment();
  while (identity.id.size() < 32) {
    absl::StrAppend(&identity.id, absl::Hex(env.random_u64(), absl::kZeroPad16));
  }
  const Status written = storage::write_small(storage_, kIdentityFile, encode(identity));
  if (written) return std::nullopt;
  return storage_error(written);
}

std::shared_ptr<Agent::Turn> Agent::await_turn() {
  constexpr int64_t kStartPatienceNs = 2 * env::kSecond;
  env::Clock& clock = clients_->environment().clock();
  for (const env::MonotonicTime end = clock.now() + kStartPatienceNs;;) {
    {
      const MutexLock lock(mutex_);
      is_closed_ |= turn_ || reporter_.is_standing_by() || clock.now() >= end;
      if (is_closed_) return turn_;
    }
    (void)clients_->pause(20 * env::kMillisecond);
  }
}

Status Agent::save_last_point_in_time(std::shared_ptr<Turn> turn) {
  const std::shared_ptr<backup::Clients> clients = turn->clients;
  // A storage that hangs cannot be interrupted, so another thread does the work.
  finisher_->post([this, turn = std::move(turn)] {
    const Status finished = turn->recorder->finish();
    {
      const MutexLock lock(mutex_);
      last_point_ = finished;
    }
    if (finished) turn->recorder->save_ages();
    const MutexLock lock(mutex_);
    has_finished_ = true;
    changed_.notify_all();
  });
  const MutexLock lock(mutex_);
  changed_.wait_for(mutex_, std::chrono::nanoseconds(kLastPointPatienceNs),
                    [this]() MR_REQUIRES(mutex_) { return has_finished_; });
  clients->stop();
  return last_point_.value_or(
      Status(StatusCode::kUnavailable, "the storage or the cluster has not responded in time"));
}

Status Agent::close() {
  bool owes_last_point = false;
  {
    const MutexLock lock(mutex_);
    owes_last_point = std::exchange(owes_last_point_, false);
  }
  Status saved;
  if (std::shared_ptr<Turn> turn = owes_last_point ? await_turn() : nullptr) {
    saved = save_last_point_in_time(std::move(turn));
  } else if (owes_last_point && !reporter_.is_standing_by()) {
    saved = {StatusCode::kUnavailable, "the agent cannot reach the cluster or its location"};
    reporter_.update([&](Report& report) { report.last_point_error = saved.message(); });
  }
  if (!saved) {
    options_.log("cannot save a last restore point: " + saved.message() +
                 ". The last changes may be in no backup, so run an agent again before you stop "
                 "the nodes");
  }
  {
    const MutexLock lock(mutex_);
    is_closed_ = true;
  }
  reporter_.release();
  snapshots_.close();
  clients_->stop();
  return saved;
}

}  // namespace multiraft::agent
