#include "continuous/reporter.h"

#include <absl/strings/str_cat.h>

#include <boost/json/serialize.hpp>
#include <utility>

#include "backup/json_fields.h"
#include "client/problem.h"
#include "continuous/times.h"

namespace multiraft::continuous {
namespace {

constexpr int64_t kReportTimeoutMs = 3'000;
constexpr int64_t kStandbyPollNs = 500 * env::kMillisecond;
/// A follower counts as gone after so many of its reports are missing.
constexpr int64_t kMissedReportsMax = 3;

backup::MaybeFailure put_record(client::Client& client, const Reporter::Options& options,
                                uint64_t time_ms, boost::json::object record) {
  record["location"] = options.location;
  if (time_ms > 0) record["restore_point"] = time_text(time_ms);
  if (options.max_age_seconds > 0) record["max_age"] = options.max_age_seconds;
  Result<client::Response> response =
      client.call({"PUT",
                   "/v1/backups/" + client::percent_encode(options.name),
                   {},
                   boost::json::serialize(record),
                   "application/json"});
  return response && response->status == 200 ? backup::MaybeFailure() : std::move(response);
}

/// Until there is a restore point, the record has only the time of the first report.
bool has_been_silent(const boost::json::value& record, env::Clock& clock) {
  constexpr uint64_t kSilenceMs = 15'000;
  const Result<uint64_t> reported_ms = typed_time(backup::text_of(record, "reported_at"));
  return backup::field_of(record, "restore_point") != nullptr && reported_ms &&
         *reported_ms + kSilenceMs < wall_ms(clock);
}

bool is_taken(const backup::MaybeFailure& failure) {
  return failure && *failure && client::problem_code(**failure) == "conflict";
}

}  // namespace

backup::MaybeFailure report_saved_backup(client::Client& client, const Reporter::Options& options,
                                         uint64_t time_ms) {
  return put_record(client, options, time_ms, {});
}

Reporter::Reporter(const backup::Clients& clients, Options options, backup::Progress log)
    : clients_(clients),
      options_(std::move(options)),
      log_(std::move(log)),
      id_(absl::StrCat(absl::Hex(clients.environment().random_u64(), absl::kZeroPad16))),
      path_("/v1/backups/" + client::percent_encode(options_.name)),
      client_(clients.make(kReportTimeoutMs)),
      thread_(clients.environment().start_executor("backup-report")) {}

backup::MaybeFailure Reporter::put(const std::string& follower, const std::string& replaces) {
  boost::json::object record{{"follower", follower}};
  if (!replaces.empty()) record["replaces"] = replaces;
  return put_record(*client_, options_, restore_point_ms_, std::move(record));
}

backup::MaybeFailure Reporter::acquire(std::function<void()> on_lost) {
  for (bool is_outage_noted = false;;) {
    backup::MaybeFailure failure;
    bool is_active = false;
    thread_->run_and_wait([&] {
      failure = try_to_acquire();
      is_active = is_active_;
      // The other follower cannot report during an outage either.
      if (failure) other_seen_at_ = clients_.environment().clock().now();
      if (!is_active) return;
      on_lost_ = std::move(on_lost);
      schedule_report();
    });
    if (is_active) return std::nullopt;
    if (failure && !backup::is_temporary(*failure)) return failure;
    if (failure && !is_outage_noted) {
      log_("waiting for the cluster: " + backup::status_of(*failure).message());
    }
    is_outage_noted = failure.has_value();
    if (Status paused = clients_.pause(kStandbyPollNs); !paused) return paused;
  }
}

backup::MaybeFailure Reporter::try_to_acquire() {
  Result<client::Response> response = client_->call({"GET", path_, {}, {}, {}});
  const bool is_absent = response && client::problem_code(*response) == "no_such_backup";
  if (!is_absent && (!response || response->status != 200)) return response;
  const boost::json::value record = backup::parse_document(response->body);
  const std::string follower = backup::text_of(record, "follower");
  if (!follower.empty() && follower != id_) {
    const env::MonotonicTime now = clients_.environment().clock().now();
    const uint64_t reports = backup::number_of(record, "reports").value_or(0);
    const int64_t patience_ns = kMissedReportsMax * options_.interval_ns;
    // Clocks are trusted only once, so that wrong ones cannot make two followers take turns.
    const bool has_long_ended =
        other_follower_.empty() && has_been_silent(record, clients_.environment().clock());
    if (follower != other_follower_ && !has_long_ended) {
      log_("standing by for follower " + follower + " of " + backup::text_of(record, "location") +
           ", and taking over when it has not reported for " +
           rough_duration(static_cast<uint64_t>(patience_ns / env::kMillisecond)));
    }
    if (follower != other_follower_ || reports != other_reports_) other_seen_at_ = now;
    other_follower_ = follower;
    other_reports_ = reports;
    if (!has_long_ended && now - other_seen_at_ < patience_ns) return std::nullopt;
  }
  backup::MaybeFailure failure = put(id_, follower);
  is_active_ = !failure;
  if (!is_taken(failure)) return failure;
  // Either another follower was faster, or the cluster has too many records to add this one.
  const bool is_race = !is_absent || !std::exchange(was_refused_, true);
  return is_race ? std::nullopt : failure;
}

void Reporter::schedule_report() {
  timer_ = thread_->run_at(clients_.environment().clock().now() + options_.interval_ns, [this] {
    // During an outage, health shows the age of the last report that has arrived.
    (void)report();
    if (is_active_) schedule_report();
  });
}

Status Reporter::report() {
  const Status lost(StatusCode::kCancelled, "another follower has taken over");
  if (!is_active_) return lost;
  const backup::MaybeFailure failure = put(id_, "");
  if (!is_taken(failure)) return failure ? backup::status_of(*failure) : Status::ok();
  is_active_ = false;
  thread_->cancel(timer_);
  on_lost_();
  return lost;
}

Status Reporter::confirm() {
  Status status;
  thread_->run_and_wait([&] { status = report(); });
  return status;
}

void Reporter::release() {
  thread_->run_and_wait([this] {
    thread_->cancel(timer_);
    // If this fails, the next follower only waits a little longer.
    if (std::exchange(is_active_, false)) put("", id_);
  });
}

void Reporter::set_restore_point(uint64_t time_ms) {
  uint64_t known_ms = restore_point_ms_;
  while (known_ms < time_ms && !restore_point_ms_.compare_exchange_weak(known_ms, time_ms)) {
  }
}

}  // namespace multiraft::continuous
