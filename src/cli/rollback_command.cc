// backup rollback: returns some keys of a cluster that is in use to their state in a backup.

#include <absl/strings/str_cat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <utility>

#include "backup/agent/rollback.h"
#include "backup/answers.h"
#include "backup/range_recovery.h"
#include "cli/continuous_commands.h"
#include "cli/input.h"
#include "cli/location.h"
#include "cli/rollback_options.h"
#include "cli/snapshot_use.h"

namespace multiraft::cli {
namespace {

using agent::Difference;
using agent::RollbackCounts;
using agent::RollbackOptions;
using agent::RollbackSummary;
using Existing = RollbackOptions::Existing;

/// Clients cannot write the keys while the question waits for its reply.
constexpr int64_t kQuestionSeconds = 60;
/// For lifting the fence after a signal.
constexpr unsigned kRollbackCleanupSeconds = 20;

/// What differs between `backup rollback` and its older spelling, `backup restore --prefix`.
struct RollbackSpelling {
  bool replaces = true;
  Existing existing = Existing::kAny;
  bool needs_at = true;
};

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

/// Follows "This will" or "This would".
std::string rollback_plan(const RollbackCounts& found, const RollbackOptions& options) {
  const agent::RollbackScope& scope = options.scope;
  std::string plan = counts_text(found, scope.replaces, {"create", "overwrite", "delete", "keep"});
  if (scope.prefix != scope.new_prefix) {
    plan +=
        ". A key " + printable(scope.prefix) + "KEY becomes " + printable(scope.new_prefix) + "KEY";
  }
  if (const std::optional<uint64_t> ttl_seconds = scope.revived_ttl_seconds) {
    plan +=
        ". Keys that have expired since come back " +
        (*ttl_seconds == 0 ? "without a time to live" : absl::StrCat("for ", *ttl_seconds, " s"));
  }
  if (options.waives_undo) plan += ". It cannot be undone";
  return plan + (options.is_live
                     ? ". No key becomes unavailable, so clients can see a partly restored state"
                     : ". Clients cannot write these keys until it ends, and cannot read them "
                       "while they change");
}

void mention_expired_keys(Session& session, const RollbackCounts& found) {
  if (found.expired == 0) return;
  session.complain(absl::StrCat(found.expired,
                                " keys existed at that time, but their time to live has passed. "
                                "To bring them back too, add --include-expired and --ttl"));
}

Exit show_rollback(Session& session, const RollbackSummary& done, const RollbackOptions& options) {
  const RollbackCounts& counts = done.counts;
  const bool replaces = options.scope.replaces;
  json::object document{{"created", counts.missing},
                        {"overwritten", replaces ? counts.changed : 0},
                        {"deleted", replaces ? counts.extra : 0},
                        {"kept", counts.equal + (replaces ? 0 : counts.changed + counts.extra)},
                        {"expired", counts.expired},
                        {"locks", counts.locks},
                        {"raced", done.raced}};
  if (done.undo) document["undo"] = options.undo_command(*done.undo);
  session.show(counts_text(counts, replaces, {"created", "overwrote", "deleted", "kept"}) + "\n",
               document);
  mention_expired_keys(session, counts);
  if (done.raced == 0) return Exit::kOk;
  return session.fail(Exit::kUnhealthy,
                      absl::StrCat(done.raced,
                                   " of these keys were left as they are, because clients wrote "
                                   "them after the plan was made. To restore them too, stop those "
                                   "clients and run `",
                                   options.command, "`"));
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

/// Statuses have no code for a refusal of the credentials, so this notes one.
class RefusalWatch final : public client::Client {
 public:
  RefusalWatch(std::unique_ptr<client::Client> inner, std::atomic<bool>& is_refused)
      : inner_(std::move(inner)), is_refused_(is_refused) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    Result<client::Response> response = inner_->call(std::move(request), std::move(sink));
    if (response && exit_of(response->status) == Exit::kNotAllowed) is_refused_ = true;
    return response;
  }

 private:
  const std::unique_ptr<client::Client> inner_;
  std::atomic<bool>& is_refused_;
};

/// One run of the command, once its restore point is open.
class RollbackDialogue {
 public:
  RollbackDialogue(Session& session, const Arguments& arguments, storage::Storage& location,
                   OpenedPoint& point, const RollbackOptions& options)
      : session_(session),
        arguments_(arguments),
        point_(point),
        options_(options),
        clients_(session.environment(), session.access(), session.options().client,
                 [this](auto&&... settings) -> std::unique_ptr<client::Client> {
                   return std::make_unique<RefusalWatch>(
                       client::make_client(std::forward<decltype(settings)>(settings)...),
                       is_refused_);
                 }),
        rollback_(clients_, location, *point.source, options) {}

  /// For a dry run, and where nobody can confirm the plan.
  Exit preview() {
    const bool is_dry = arguments_.has("dry-run");
    const Result<RollbackCounts> found =
        rollback_.preview([&](Difference difference, std::string_view key) {
          if (is_dry) show_difference(session_, difference, key);
        });
    session_.flush();
    if (!found) return fail(found.status());
    session_.show_progress("");
    mention_expired_keys(session_, *found);
    const std::string plan = rollback_plan(*found, options_);
    if (is_dry) return session_.fail(Exit::kOk, "nothing was changed. This would " + plan);
    (void)session_.is_confirmed(arguments_, "This will " + plan + ".");
    return Exit::kUsage;
  }

  Exit run() {
    // Only one cleanup can exist, so this one also takes over the release of the restore point.
    point_.release_at_signal.reset();
    const ExitCleanup cleanup(
        session_.environment(), [this] { stop(); }, kRollbackCleanupSeconds);
    const Result<RollbackSummary> done =
        rollback_.run([this](const RollbackSummary& plan) { return confirm(plan); });
    session_.show_progress("");
    if (done ? done->raced > 0 : rollback_.may_have_written()) point_.begin_changes();
    return done ? show_rollback(session_, *done, options_) : fail(done.status());
  }

 private:
  bool confirm(const RollbackSummary& plan) {
    session_.show_progress("");
    if (plan.undo) {
      session_.complain("to undo this rollback, run: " + options_.undo_command(*plan.undo));
    }
    const std::string question = "This will " + rollback_plan(plan.counts, options_) + ".";
    if (options_.is_live || arguments_.has("yes")) {
      return session_.is_confirmed(arguments_, question);
    }
    env::Environment& env = session_.environment();
    const std::unique_ptr<env::Executor> timer = env.start_executor("question");
    timer->run_and_wait([&] {
      timer->run_at(env.clock().now() + kQuestionSeconds * env::kSecond, [this] {
        session_.complain(absl::StrCat("there was no reply within ", kQuestionSeconds, " seconds"));
        clean_up_and_exit(static_cast<int>(Exit::kUsage));
      });
    });
    const bool is_confirmed = session_.is_confirmed(
        arguments_, absl::StrCat(question, " They are fenced now, so reply within ",
                                 kQuestionSeconds, " seconds."));
    timer->stop();
    return is_confirmed;
  }

  /// Runs while the process exits, where Session::complain() would block.
  void stop() {
    const std::string left = rollback_.abandon();
    std::fprintf(stderr, "multiraftctl: the rollback has stopped. %s\n",
                 printable_message(left).c_str());
    if (!rollback_.may_have_written()) point_.finish();
  }

  Exit fail(const Status& status) {
    const Exit exit = explain_backup_error(session_, status);
    if (status.code() == StatusCode::kCancelled) return Exit::kUsage;
    if (is_refused_ && status.code() == StatusCode::kInvalidArgument) {
      // The node names only the role of the request that it refused, which may have been a read.
      const std::string& prefix = options_.scope.new_prefix;
      return session_.fail(Exit::kNotAllowed,
                           "this rollback needs the role writer for " +
                               (prefix.empty() ? "these keys" : "the prefix " + printable(prefix)));
    }
    return rollback_.may_have_written() ? Exit::kUnknown : exit;
  }

  Session& session_;
  const Arguments& arguments_;
  OpenedPoint& point_;
  const RollbackOptions& options_;
  std::atomic<bool> is_refused_{false};
  backup::Clients clients_;
  agent::Rollback rollback_;
};

Exit roll_back(Session& session, const Arguments& arguments, const RollbackSpelling& spelling) {
  const auto location = open_location(session.environment(), arguments);
  if (!location) return session.refuse_usage(location.status().message());
  Result<RollbackOptions> options = read_rollback_options(arguments, spelling.replaces);
  if (!options) return session.refuse_usage(options.status().message());
  const auto undo_to = open_undo_location(session.environment(), arguments);
  if (!undo_to) return session.refuse_usage(undo_to.status().message());
  if (!require_sharded_keyspace(session, "a rollback")) return Exit::kUsage;
  if (arguments.has("allow-empty") && !spelling.replaces) {
    return session.refuse_usage("--allow-empty has no effect, because this command deletes no key");
  }
  // A user who has mistyped the endpoint should not have to wait.
  const Status reached = backup::ask_cluster(session.client()).status();
  if (reached.code() == StatusCode::kUnavailable) return explain_backup_error(session, reached);
  OpenedPoint point;
  const PointRequest request{.is_rollback = true,
                             .span = options->scope.source,
                             .has_groups = false,
                             .needs_at = spelling.needs_at};
  const Exit opened = open_restore_point(session, arguments, **location, request, point);
  if (opened != Exit::kOk) return opened;
  if (!point.source->archive().undecided.empty() && !arguments.has("partial")) {
    return session.fail(Exit::kPrecondition, point.source->describe() +
                                                 " is a partial backup that may lack the last "
                                                 "transactions. To use it anyway, add --partial");
  }
  // The copy that a rollback saves has no registry, and never has keys that were closed.
  const std::vector<backup::ArchiveFile>& files = point.source->archive().files;
  if (!arguments.has("partial") && !files.empty() && files.front().is_registry()) {
    const Result<registry::RegistryView> saved = point.source->read_registry();
    if (!saved) return explain_backup_error(session, saved.status());
    const Status whole = backup::refuse_lost_keys(point.source->describe(), *saved,
                                                  {{request.span.start, request.span.end}});
    if (!whole) return explain_backup_error(session, whole);
  }

  options->existing = spelling.existing;
  options->is_continuous = !point.at.empty();
  options->undo_to = undo_to->get();
  options->temporary_directory = temporary_directory();
  options->progress = [&](const std::string& text) { session.show_progress(text); };
  // A relative time, or none, would choose a later point, which may have the mistake.
  options->command = repeating_command(
      arguments, options->scope, point.at.empty() ? "" : " --at " + point.at + point.epoch_option);
  options->undo_command = [&](const agent::Undo& undo) { return undoing_command(arguments, undo); };
  RollbackDialogue dialogue(session, arguments, **location, point, *options);
  const bool can_be_confirmed = arguments.has("yes") || isatty(STDIN_FILENO) != 0;
  return arguments.has("dry-run") || !can_be_confirmed ? dialogue.preview() : dialogue.run();
}

Exit run_rollback(Session& session, const Arguments& arguments) {
  if (arguments.has("keep-existing")) return roll_back(session, arguments, {.replaces = false});
  // A mistyped --to-prefix must not delete the keys of an unrelated prefix.
  if (arguments.has("to-prefix") && !arguments.has("replace")) {
    return roll_back(session, arguments, {.replaces = false, .existing = Existing::kOnlyEqual});
  }
  return roll_back(session, arguments, {});
}

}  // namespace

bool is_spelled_rollback(const Arguments& arguments) {
  return arguments.has("prefix") || arguments.has("to-prefix") || arguments.has("replace");
}

Exit run_spelled_rollback(Session& session, const Arguments& arguments) {
  for (const char* name : {"only", "again", "parallel"}) {
    if (!arguments.has(name)) continue;
    return session.refuse_usage(
        absl::StrCat("--", name, " cannot be combined with --prefix, --to-prefix or --replace"));
  }
  const bool replaces = arguments.has("replace");
  const bool keeps = replaces || arguments.has("merge");
  return roll_back(session, arguments,
                   {replaces, keeps ? Existing::kAny : Existing::kNone, /*needs_at=*/false});
}

Command rollback_command() {
  return {
      "backup rollback",
      "Undoes a mistake: returns some keys of a cluster in use to their state in a backup.",
      {kLocation},
      source_options(with_rollback_options(
          {kAtOption,
           kEpochOption,
           {"prefix", "PREFIX", "the keys with this prefix"},
           {"start", "KEY", "the keys at or after this key"},
           {"end", "KEY", "the keys before this key"},
           {"keep-existing", "", "only create the missing keys; overwrite and delete none"},
           {"to-prefix", "PREFIX", "with --prefix: write the keys under this prefix instead"},
           {"replace", "", "with --to-prefix: overwrite and delete the keys that are there"},
           {"include-expired", "", "also bring back keys that have expired since that time"},
           {"allow-empty", "", "delete all these keys if the backup has none of them"},
           {"other-cluster", "", "accept a backup of another cluster or epoch"},
           {"partial", "",
            "accept a partial backup that may lack lost keys or the last transactions"},
           {"continue", "", "take over the fence of an interrupted rollback, to finish or undo it"},
           {"dry-run", "", "list the keys that would change, but fence and change nothing"},
           {"yes", "", "do not ask for confirmation"}})),
      run_rollback,
      kShowsCluster | kChanges,
      with_rollback_rules(
          {excludes("keep-existing", {"replace"}),
           needs("replace", {"to-prefix"}, "a rollback in place always replaces the keys")})};
}

}  // namespace multiraft::cli
