// backup follow: the service that keeps a continuous backup, and the reports of backups.

#include <absl/strings/ascii.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "backup/agent/agent.h"
#include "backup/agent/record.h"
#include "backup/agent/times.h"
#include "backup/workers.h"
#include "base/typed_duration.h"
#include "base/typed_text.h"
#include "cli/continuous_commands.h"
#include "cli/input.h"
#include "cli/location.h"
#include "cli/snapshot_use.h"

namespace multiraft::cli {
namespace {

/// Leaves `duration_ns` as it is without the option.
Status read_interval(const Arguments& arguments, const std::string& name, const char* least,
                     int64_t& duration_ns) {
  if (!arguments.has(name)) return Status::ok();
  const std::string& text = arguments.text(name);
  const Result<int64_t> given = typed_duration(text);
  // A bare number would mean seconds, so --keep 7 would delete almost all restore points.
  const bool has_unit = std::ranges::any_of(text, absl::ascii_isalpha);
  if (!given || !has_unit || *given < *typed_duration(least)) {
    return {StatusCode::kInvalidArgument,
            "--" + name +
                " takes a duration with a unit, such as 30s, 12h or 7d, and of at least " + least};
  }
  duration_ns = *given;
  return Status::ok();
}

/// Empty for Amazon S3. An endpoint that has been accepted contains no credentials.
std::string s3_endpoint(const Arguments& arguments) {
  std::string endpoint = arguments.text("s3-endpoint");
  for (const char* variable : {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment.
    const char* const value = std::getenv(variable);
    if (endpoint.empty() && value != nullptr) endpoint = value;
  }
  absl::StripAsciiWhitespace(&endpoint);
  while (endpoint.ends_with('/')) endpoint.pop_back();
  return endpoint;
}

/// The same path means another place on another machine, and the same bucket at another service.
std::string full_location(const storage::Storage& location, const std::string& endpoint = "") {
  std::string name = location.describe("");
  if (name.starts_with("s3://")) return endpoint.empty() ? name : name + " at " + endpoint;
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  std::error_code error;
  const std::filesystem::path path =
      std::filesystem::weakly_canonical(std::filesystem::absolute(name, error), error);
  return std::string(host.data()) + ":" + (error ? name : path.string());
}

Result<agent::FollowOptions> read_follow_options(const Arguments& arguments) {
  constexpr int64_t kEveryNsMax = 3'600 * env::kSecond;
  agent::FollowOptions options;
  MR_RETURN_IF_ERROR(read_interval(arguments, "every", "100ms", options.every_ns));
  MR_RETURN_IF_ERROR(read_interval(arguments, "base-every", "1s", options.base_every_ns));
  MR_RETURN_IF_ERROR(read_interval(arguments, "groups-every", "1s", options.groups_every_ns));
  MR_RETURN_IF_ERROR(read_interval(arguments, "verify-every", "1s", options.verify_every_ns));
  if (arguments.has("verify-rate")) {
    // A bare number would mean bytes, so --verify-rate 50 would never finish a pass.
    constexpr uint64_t kRateMin = uint64_t{64} << 10;
    const Result<uint64_t> rate = typed_size(arguments.text("verify-rate"));
    if (!rate || (*rate != 0 && *rate < kRateMin)) {
      return Status(StatusCode::kInvalidArgument,
                    "--verify-rate takes a size of at least 64KiB, such as 16MiB, or 0 if you run "
                    "backup verify yourself");
    }
    options.verify_bytes_per_second = *rate;
  }
  const Result<int64_t> keep_ns = read_keep_ns(arguments);
  if (!keep_ns) return keep_ns.status();
  options.keep_ns = *keep_ns;
  if (options.every_ns > kEveryNsMax) {
    return Status(StatusCode::kInvalidArgument,
                  "--every may be at most 1h; for rarer backups, schedule backup save");
  }
  const Result<uint64_t> max_age = read_max_age_seconds(arguments);
  if (!max_age) return max_age.status();
  const auto usual_age = static_cast<uint64_t>(3 * options.every_ns / env::kSecond);
  options.max_age_seconds = *max_age > 0 ? *max_age : std::max(options.max_age_seconds, usual_age);
  const Result<size_t> parallel = read_parallel(arguments);
  if (!parallel) return parallel.status();
  options.parallel = *parallel;
  options.temporary_directory = temporary_directory();
  options.adopt_epoch = arguments.text("adopt-epoch");
  if (arguments.has("adopt-epoch") && !backup::is_epoch(options.adopt_epoch)) {
    return Status(
        StatusCode::kInvalidArgument,
        "--adopt-epoch takes the cluster's epoch, such as 2-0a1b2c3d. The agent prints it "
        "when it refuses a location");
  }
  return options;
}

/// Removes the file that an earlier process may have left, and lets the agent create it again.
Status prepare_ready_file(env::FileSystem& fs, const std::string& path,
                          agent::FollowOptions& options) {
  if (const Status removed = fs.remove(path); !removed && removed.code() != StatusCode::kNotFound) {
    return {StatusCode::kInvalidArgument, "--ready-file: " + removed.message()};
  }
  options.on_ready = [&fs, path, log = options.log] {
    const Status written = fs.write_file_atomically(path, "");
    if (!written) log("cannot create the file of --ready-file: " + written.message());
  };
  return Status::ok();
}

Exit run_follow(Session& session, const Arguments& arguments) {
  env::Environment& env = session.environment();
  Result<agent::FollowOptions> options = read_follow_options(arguments);
  if (!options) return session.refuse_usage(options.status().message());
  const auto location = open_location(env, arguments);
  if (!location) return session.refuse_usage(location.status().message());
  options->location = address_of(**location, arguments);
  // Session::complain() would block while the last restore point is being saved.
  options->log = [&env](const std::string& text) {
    std::fprintf(stderr, "multiraftctl: %s %s\n",
                 agent::time_text(agent::wall_ms(env.clock())).c_str(),
                 printable_message(text).c_str());
  };
  if (arguments.has("ready-file")) {
    const Status prepared =
        prepare_ready_file(env.file_system(), arguments.text("ready-file"), *options);
    if (!prepared) return session.refuse_usage(prepared.message());
  }
  // An idle stream has a heartbeat every ten seconds, so a longer silence is a node that hangs.
  client::Options limits = session.options().client;
  limits.silence_timeout_ms = std::min<int64_t>(limits.silence_timeout_ms, 15'000);
  agent::Agent process(
      [&] { return std::make_unique<backup::Clients>(env, session.access(), limits); }, **location,
      std::move(*options));
  // Kubernetes and the unit for systemd kill the process after 30 seconds.
  constexpr unsigned kClosingSeconds = agent::kLastPointPatienceNs / env::kSecond + 5;
  const auto close = [&] {
    set_status_after_cleanup(static_cast<int>(process.close() ? Exit::kOk : Exit::kFailure));
  };
  const ExitCleanup cleanup(env, close, kClosingSeconds);
  client_api::Failure end = process.run();
  stop_if_exiting();
  (void)process.close();
  if (end.status().code() == StatusCode::kWrongNode) {
    return session.fail(
        Exit::kPrecondition,
        end.status().message() + ". A cluster that was replaced needs a new location");
  }
  return end ? explain_failure(session, std::move(end))
             : explain_backup_error(session, end.status());
}

}  // namespace

std::string address_of(const storage::Storage& location, const Arguments& arguments) {
  return full_location(location, s3_endpoint(arguments));
}

Result<int64_t> read_keep_ns(const Arguments& arguments) {
  constexpr int64_t kDayNs = 86'400 * env::kSecond;
  int64_t keep_ns = 0;
  MR_RETURN_IF_ERROR(read_interval(arguments, "keep", "1s", keep_ns));
  if (keep_ns == 0 || keep_ns >= kDayNs || arguments.has(kShortKeepOption.name)) return keep_ns;
  return Status(StatusCode::kInvalidArgument,
                "--keep " + arguments.text("keep") + " would delete restore points after " +
                    agent::rough_duration(static_cast<uint64_t>(keep_ns / env::kMillisecond)) +
                    ". The unit m means minutes, so write months in days, such as 180d. If you "
                    "want less than a day, add --allow-short-keep");
}

Result<size_t> read_parallel(const Arguments& arguments) {
  if (!arguments.has("parallel")) return size_t{0};
  const uint64_t count = parse_number(arguments.text("parallel")).value_or(0);
  if (count >= 1 && count <= backup::kParallelMax) return size_t{count};
  return Status(StatusCode::kInvalidArgument,
                "--parallel takes a number from 1 to " + std::to_string(backup::kParallelMax));
}

Result<uint64_t> read_max_age_seconds(const Arguments& arguments) {
  int64_t max_age_ns = 0;
  MR_RETURN_IF_ERROR(read_interval(arguments, "max-age", "1s", max_age_ns));
  return static_cast<uint64_t>(max_age_ns / env::kSecond);
}

void report_saved(Session& session, const storage::Storage& location,
                  const backup::Archive& archive, uint64_t max_age_seconds) {
  agent::Report report{.name = "save", .location = full_location(location)};
  report.restore_point_ms = archive.snapshot_ms > 0 ? archive.snapshot_ms : archive.taken_ms;
  if (max_age_seconds > 0) report.max_age_seconds = max_age_seconds;
  agent::Record record;
  const client_api::MaybeFailure failure = agent::send_report(session.client(), report, record);
  if (!failure) return;
  session.complain("the backup is complete, but health will not show it: " +
                   client_api::status_of(*failure).message());
}

Command follow_command() {
  return {
      "backup follow",
      "Keeps a continuous backup, with a restore point for every few seconds of the last days.",
      {kLocation},
      location_options(
          {{"every", "DURATION", "the interval of restore points (default 5s)"},
           {"base-every", "DURATION", "the interval of full copies (default 24h)"},
           {"groups-every", "DURATION",
            "the longest interval for explicit groups and etcd stores that have changed (default "
            "1h); those below 64 MiB are saved within a minute"},
           {"verify-every", "DURATION",
            "how often the agent reads all files to find damage (default 24h)"},
           {"verify-rate", "SIZE",
            "the most that it reads in a second for that (default 16MiB); with 0, health expects "
            "you to run backup verify instead"},
           {"keep", "DURATION",
            "how far back restore points are kept (default: as before, or 7d); only backup expire "
            "shortens it"},
           kShortKeepOption,
           {kMaxAgeOption.name, kMaxAgeOption.value,
            "make health report this backup when its restore point is older (default 5m, or three "
            "times --every if that is longer)"},
           {"adopt-epoch", "ID",
            "let a location that holds another history continue with this epoch of the cluster"},
           {"ready-file", "FILE",
            "create this file once the agent has reached the cluster and read the location, for a "
            "readiness probe"},
           kParallelOption}),
      run_follow,
      kChangesCluster,
      {needs("allow-short-keep", {"keep"})}};
}

}  // namespace multiraft::cli
