// backup rollback: returns some keys of a cluster that is in use to their state in a backup.

#include <absl/strings/str_cat.h>

#include <utility>

#include "backup/answers.h"
#include "backup/retrying_client.h"
#include "base/limits.h"
#include "cli/continuous_commands.h"
#include "cli/location.h"
#include "cli/snapshot_use.h"
#include "continuous/rollback.h"

namespace multiraft::cli {
namespace {

using continuous::Difference;
using continuous::RollbackCounts;

/// For one write: long enough for an election, a move or a slow disk.
constexpr int64_t kRollbackPatienceNs = 300 * env::kSecond;

/// What happens to the keys that the target already has.
enum class ExistingKeys : uint8_t {
  kReplace,
  kKeep,
  kRefuseOthers,  ///< Only keys that equal the backup may exist, as after an interruption.
  kRefuseAll,
};

/// What differs between `backup rollback` and its older spelling, `backup restore --prefix`.
struct RollbackSpelling {
  ExistingKeys existing = ExistingKeys::kReplace;
  const char* keep_flag = "--keep-existing";
  bool needs_at = true;
};

Result<continuous::RollbackOptions> read_rollback_options(const Arguments& arguments) {
  const auto wrong = [](const char* text) { return Status(StatusCode::kInvalidArgument, text); };
  const bool has_span = arguments.has("start") || arguments.has("end");
  if (arguments.has("prefix") == has_span) {
    return wrong("choose the keys either with --prefix, or with --start and --end");
  }
  if (has_span && arguments.has("to-prefix")) return wrong("--to-prefix needs --prefix");
  // An unset variable in a script must not choose all keys.
  for (const char* name : {"prefix", "to-prefix"}) {
    if (arguments.has(name) && arguments.text(name).empty()) {
      return wrong("the prefix is empty; to choose all keys, use backup rollback --start ''");
    }
  }
  if (arguments.has("end") && arguments.text("end") <= arguments.text("start")) {
    return wrong("--end must be greater than --start");
  }
  continuous::RollbackOptions options;
  options.prefix = arguments.text("prefix");
  options.new_prefix = arguments.text("to-prefix", options.prefix);
  options.source = has_span ? backup::KeySpan{arguments.text("start"), arguments.text("end")}
                            : backup::KeySpan::of_prefix(options.prefix);
  if (arguments.has("include-expired")) options.revived_ttl_seconds = 0;
  if (!arguments.has("ttl")) return options;
  const uint64_t ttl_seconds = parse_number(arguments.text("ttl")).value_or(0);
  if (!options.revived_ttl_seconds) return wrong("--ttl needs --include-expired");
  if (ttl_seconds == 0 || ttl_seconds > limits::kTtlSecondsMax) {
    return wrong("--ttl must be between 1 second and 365 days");
  }
  options.revived_ttl_seconds = ttl_seconds;
  return options;
}

/// "create 3, overwrite 1 and delete 0 keys", with each verb in the form that the caller gives.
std::string counts_text(const RollbackCounts& counts, bool replaces,
                        const std::array<const char*, 4>& verbs) {
  std::string text =
      replaces ? absl::StrCat(verbs[0], " ", counts.missing, ", ", verbs[1], " ", counts.changed,
                              " and ", verbs[2], " ", counts.extra, " keys; ", counts.equal,
                              " are already equal")
               : absl::StrCat(verbs[0], " ", counts.missing, " keys, and ", verbs[3], " the ",
                              counts.equal + counts.changed + counts.extra, " that exist");
  if (counts.expired > 0) absl::StrAppend(&text, "; ", counts.expired, " have expired since");
  if (counts.locks > 0) absl::StrAppend(&text, "; ", counts.locks, " locks are left alone");
  return text;
}

/// Returns Exit::kOk if the rollback may go ahead.
Exit check_counts(Session& session, const RollbackCounts& found, const RollbackSpelling& spelling) {
  const uint64_t others = found.changed + found.extra;
  if ((spelling.existing == ExistingKeys::kRefuseAll && found.equal + others > 0) ||
      (spelling.existing == ExistingKeys::kRefuseOthers && others > 0)) {
    return session.fail(
        Exit::kPrecondition,
        absl::StrCat("the target already has ", found.equal + others, " keys, of which ",
                     found.changed, " differ from the backup and ", found.extra,
                     " are not in it. Add ", spelling.keep_flag, " to keep them and restore the ",
                     found.missing,
                     " missing keys, or --replace to make all keys equal to the backup"));
  }
  if (found.saved == 0) {
    return session.fail(Exit::kNotFound,
                        "the backup has none of these keys at that time, so nothing was changed: "
                        "check the prefix and --at");
  }
  if (found.expired > 0) {
    session.complain(absl::StrCat(found.expired,
                                  " keys existed at that time, but their time to live has passed. "
                                  "To bring them back too, add --include-expired"));
  }
  return Exit::kOk;
}

/// Follows "This will" or "This would".
std::string rollback_plan(const RollbackCounts& found, const continuous::RollbackOptions& options) {
  std::string plan =
      counts_text(found, options.replaces, {"create", "overwrite", "delete", "keep"});
  if (options.prefix != options.new_prefix) {
    plan += ". A key " + printable(options.prefix) + "KEY becomes " +
            printable(options.new_prefix) + "KEY";
  }
  if (options.revived_ttl_seconds) {
    const uint64_t ttl_seconds = *options.revived_ttl_seconds;
    plan += ". Keys that have expired since come back " +
            (ttl_seconds == 0 ? "without a time to live" : absl::StrCat("for ", ttl_seconds, " s"));
  }
  return plan + ". No key becomes unavailable, so clients can see a partly restored state";
}

Exit show_rollback(Session& session, const RollbackCounts& done, bool replaces,
                   const std::string& how_to_repeat) {
  session.show_progress("");
  session.show(counts_text(done, replaces, {"created", "overwrote", "deleted", "kept"}) + "\n",
               json::object{{"created", done.missing},
                            {"overwritten", replaces ? done.changed : 0},
                            {"deleted", replaces ? done.extra : 0},
                            {"kept", done.equal + (replaces ? 0 : done.changed + done.extra)},
                            {"expired", done.expired},
                            {"locks", done.locks},
                            {"raced", done.raced}});
  if (done.raced == 0 || !replaces) return Exit::kOk;
  return session.fail(Exit::kUnhealthy,
                      absl::StrCat(done.raced,
                                   " of these keys were left as they are, because clients wrote "
                                   "them meanwhile. To restore them too, stop those clients and ",
                                   how_to_repeat));
}

void show_difference(Session& session, Difference difference, std::string_view key) {
  const char* action = difference == Difference::kMissing   ? "create"
                       : difference == Difference::kChanged ? "overwrite"
                                                            : "delete";
  if (session.shows_tables())
    return session.write(absl::StrCat(action, "\t", printable(key), "\n"));
  json::object item{{"action", action}};
  put_bytes(item, "key", key);
  session.show_item(item);
}

/// Statuses have no code for a refusal of the credentials, so this remembers the last response.
class RefusalWatch final : public client::Client {
 public:
  explicit RefusalWatch(client::Client& inner) : inner_(inner) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    Result<client::Response> response = inner_.call(std::move(request), std::move(sink));
    is_refused = response && exit_of(response->status) == Exit::kNotAllowed;
    return response;
  }

  bool is_refused = false;

 private:
  client::Client& inner_;
};

Exit roll_back(Session& session, const Arguments& arguments, const RollbackSpelling& spelling) {
  const auto location = open_location(session.environment(), arguments);
  if (!location) return session.refuse_usage(location.status().message());
  Result<continuous::RollbackOptions> options = read_rollback_options(arguments);
  if (!options) return session.refuse_usage(options.status().message());
  if (!require_sharded_keyspace(session, "a rollback")) return Exit::kUsage;
  const bool replaces = options->replaces = spelling.existing == ExistingKeys::kReplace;
  options->progress = [&](const std::string& text) { session.show_progress(text); };
  RefusalWatch watch(session.client());
  const auto fail = [&](const Status& status) {
    const Exit exit = explain_backup_error(session, status);
    if (!watch.is_refused) return exit;
    // The node names only the role of the request that it refused, which may have been a read.
    const std::string& prefix = options->new_prefix;
    return session.fail(Exit::kNotAllowed,
                        "this rollback needs the role writer for " +
                            (prefix.empty() ? "these keys" : "the prefix " + printable(prefix)));
  };
  // A user who has mistyped the endpoint should not have to wait.
  const Result<ClusterId> cluster = backup::ask_cluster(session.client());
  if (cluster.status().code() == StatusCode::kUnavailable) return fail(cluster.status());
  OpenedPoint point;
  const PointRequest request{.is_rollback = true,
                             .span = options->source,
                             .has_groups = false,
                             .needs_at = spelling.needs_at};
  const Exit opened = open_restore_point(session, arguments, **location, request, point);
  if (opened != Exit::kOk) return opened;
  continuous::PointSource* const source = point.source.get();
  if (!source->archive().undecided.empty() && !arguments.has("partial")) {
    return session.fail(Exit::kPrecondition, source->describe() +
                                                 " is a partial backup that may lack the last "
                                                 "transactions. To use it anyway, add --partial");
  }

  backup::RetryingClient client(watch, session.environment(), kRollbackPatienceNs);
  continuous::Rollback rollback(session.environment(), client, *source, *options);
  const bool is_dry = arguments.has("dry-run");
  const Result<RollbackCounts> found =
      rollback.compare([&](Difference difference, std::string_view key) {
        if (is_dry && (replaces || difference == Difference::kMissing)) {
          show_difference(session, difference, key);
        }
      });
  session.flush();
  if (!found) return fail(found.status());
  session.show_progress("");
  if (const Exit exit = check_counts(session, *found, spelling); exit != Exit::kOk) return exit;
  const std::string plan = rollback_plan(*found, *options);
  if (is_dry) return session.fail(Exit::kOk, "nothing was changed. This would " + plan);
  const std::string target = cluster && *cluster != source->archive().cluster
                                 ? "In a cluster other than the saved one, this will "
                                 : "This will ";
  if (!session.is_confirmed(arguments, target + plan + ".")) return Exit::kUsage;

  // A relative time, or none, would choose a later point, which may have the mistake.
  std::string how_to_repeat = "run the command again";
  if (!point.at.empty()) how_to_repeat += " with --at " + point.at;
  if (spelling.existing == ExistingKeys::kRefuseAll) {
    how_to_repeat += point.at.empty() ? " with --continue" : " and --continue";
  }
  point.begin_changes();
  const Result<RollbackCounts> done = rollback.apply();
  if (done && (done->raced == 0 || !replaces)) point.finish();
  if (done) return show_rollback(session, *done, replaces, how_to_repeat);
  return fail(
      {done.status().code(), done.status().message() +
                                 ". Some keys may have been restored. When the cause is fixed, " +
                                 how_to_repeat});
}

Exit run_rollback(Session& session, const Arguments& arguments) {
  if (arguments.has("keep-existing") && arguments.has("replace")) {
    return session.refuse_usage("choose either --keep-existing or --replace");
  }
  RollbackSpelling spelling;
  // A mistyped --to-prefix must not delete the keys of an unrelated prefix.
  if (arguments.has("to-prefix") && !arguments.has("replace")) {
    spelling.existing = ExistingKeys::kRefuseOthers;
  }
  if (arguments.has("keep-existing")) spelling.existing = ExistingKeys::kKeep;
  return roll_back(session, arguments, spelling);
}

}  // namespace

bool is_spelled_rollback(const Arguments& arguments) {
  return arguments.has("prefix") || arguments.has("to-prefix") || arguments.has("replace");
}

Exit run_spelled_rollback(Session& session, const Arguments& arguments) {
  if (arguments.has("only")) {
    return session.refuse_usage(
        "--only cannot be combined with --prefix, --to-prefix or --replace");
  }
  RollbackSpelling spelling{ExistingKeys::kRefuseAll, "--continue", /*needs_at=*/false};
  if (arguments.has("continue") || arguments.has("again")) spelling.existing = ExistingKeys::kKeep;
  if (arguments.has("replace")) spelling.existing = ExistingKeys::kReplace;
  return roll_back(session, arguments, spelling);
}

Command rollback_command() {
  return {
      "backup rollback",
      "Undoes a mistake: returns some keys to their state in a backup, while clients use them.",
      {kLocation},
      location_options(
          {kAtOption,
           {"prefix", "PREFIX", "the keys with this prefix"},
           {"start", "KEY", "the keys at or after this key"},
           {"end", "KEY", "the keys before this key"},
           {"keep-existing", "", "only create the missing keys; overwrite and delete none"},
           {"to-prefix", "PREFIX", "with --prefix: write the keys under this prefix instead"},
           {"replace", "", "with --to-prefix: overwrite and delete the keys that are there"},
           {"include-expired", "", "also bring back keys that have expired since that time"},
           {"ttl", "SECONDS", "with --include-expired: their new time to live; by default none"},
           {"partial", "", "accept a partial backup that may lack the last transactions"},
           {"dry-run", "", "list the keys that would change, but change nothing"},
           {"yes", "", "do not ask for confirmation"}}),
      run_rollback};
}

}  // namespace multiraft::cli
