// backup restore --prefix: brings keys of a backup back into a cluster that is in use.

#include <absl/strings/str_cat.h>

#include <utility>

#include "backup/answers.h"
#include "backup/retrying_client.h"
#include "cli/continuous_commands.h"
#include "cli/snapshot_use.h"
#include "continuous/rollback.h"

namespace multiraft::cli {
namespace {

using continuous::Difference;
using continuous::RollbackCounts;

/// For one write: long enough for an election, a move or a slow disk.
constexpr int64_t kLiveRestorePatienceNs = 300 * env::kSecond;

Result<continuous::RollbackOptions> read_rollback_options(const Arguments& arguments) {
  const auto wrong = [](const char* text) { return Status(StatusCode::kInvalidArgument, text); };
  const bool has_span = arguments.has("start") || arguments.has("end");
  if (arguments.has("only")) {
    return wrong("--only cannot be combined with --prefix, --to-prefix or --replace");
  }
  if (arguments.has("prefix") == has_span || (has_span && arguments.has("to-prefix"))) {
    return wrong("choose the keys with --prefix; --replace also accepts --start and --end instead");
  }
  // An unset variable in a script must not choose all keys.
  for (const char* name : {"prefix", "to-prefix"}) {
    if (arguments.has(name) && arguments.text(name).empty()) {
      return wrong("the prefix is empty; to choose all keys, use --start '' --replace");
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
  options.replaces = arguments.has("replace");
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
  return text;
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

}  // namespace

bool is_live_restore(const Arguments& arguments) {
  const bool is_span = (arguments.has("start") || arguments.has("end")) && !arguments.has("only");
  return arguments.has("prefix") || arguments.has("to-prefix") || arguments.has("replace") ||
         (is_span && arguments.has("dry-run"));
}

Exit restore_keys_live(Session& session, const Arguments& arguments, storage::Storage& location) {
  Result<continuous::RollbackOptions> options = read_rollback_options(arguments);
  if (!options) return session.refuse_usage(options.status().message());
  if (!require_sharded_keyspace(session, "restoring a prefix")) return Exit::kUsage;
  options->progress = [&](const std::string& text) { session.show_progress(text); };
  RefusalWatch watch(session.client());
  const auto fail = [&](const Status& status) {
    const Exit exit = explain_backup_error(session, status);
    if (!watch.is_refused) return exit;
    // The node names only the role of the request that it refused, which may have been a read.
    const std::string& prefix = options->new_prefix;
    return session.fail(Exit::kNotAllowed,
                        "this restore needs the role writer for " +
                            (prefix.empty() ? "these keys" : "the prefix " + printable(prefix)));
  };
  // A user who has mistyped the endpoint should not have to wait.
  const Result<ClusterId> cluster = backup::ask_cluster(session.client());
  if (cluster.status().code() == StatusCode::kUnavailable) return fail(cluster.status());
  std::unique_ptr<continuous::PointSource> source;
  const Exit opened = open_restore_point(session, arguments, location, options->source,
                                         /*has_groups=*/false, source);
  if (opened != Exit::kOk) return opened;
  if (!source->archive().undecided.empty() && !arguments.has("partial")) {
    return session.fail(Exit::kPrecondition, source->describe() +
                                                 " is a partial backup that may lack the last "
                                                 "transactions. To use it anyway, add --partial");
  }

  backup::RetryingClient client(watch, session.environment(), kLiveRestorePatienceNs);
  continuous::Rollback rollback(session.environment(), client, *source, *options);
  const bool is_dry = arguments.has("dry-run");
  const bool replaces = options->replaces;
  const Result<RollbackCounts> found =
      rollback.compare([&](Difference difference, std::string_view key) {
        if (is_dry && (replaces || difference == Difference::kMissing)) {
          show_difference(session, difference, key);
        }
      });
  session.flush();
  if (!found) return fail(found.status());
  session.show_progress("");
  const uint64_t existing = found->equal + found->changed + found->extra;
  if (existing > 0 && !replaces && !arguments.has("continue") && !arguments.has("again")) {
    return session.fail(
        Exit::kPrecondition,
        absl::StrCat("the target already has ", existing, " keys, of which ", found->changed,
                     " differ from the backup and ", found->extra,
                     " are not in it. Add --continue to keep them and restore the ", found->missing,
                     " missing keys, or --replace to make all keys equal to the backup"));
  }
  if (found->missing + found->changed + found->equal + found->expired == 0) {
    return session.fail(Exit::kNotFound,
                        "the backup has none of these keys at that time, so nothing was changed: "
                        "check the prefix and --at");
  }
  std::string plan = counts_text(*found, replaces, {"create", "overwrite", "delete", "keep"});
  if (options->prefix != options->new_prefix) {
    plan += ". A key " + printable(options->prefix) + "KEY becomes " +
            printable(options->new_prefix) + "KEY";
  }
  if (is_dry) return session.fail(Exit::kOk, "nothing was changed. This would " + plan);
  const std::string target = cluster && *cluster != source->archive().cluster
                                 ? "In a cluster other than the saved one, this will "
                                 : "This will ";
  if (!session.is_confirmed(arguments, target + plan + ".")) return Exit::kUsage;

  const Result<RollbackCounts> done = rollback.apply();
  if (!done) {
    return fail({done.status().code(),
                 absl::StrCat(done.status().message(),
                              ". Some keys may have been restored. When the cause is fixed, run "
                              "the command again",
                              replaces ? "" : " with --continue")});
  }
  session.show_progress("");
  session.show(counts_text(*done, replaces, {"created", "overwrote", "deleted", "kept"}) + "\n",
               json::object{{"created", done->missing},
                            {"overwritten", replaces ? done->changed : 0},
                            {"deleted", replaces ? done->extra : 0},
                            {"kept", done->equal + (replaces ? 0 : done->changed + done->extra)},
                            {"expired", done->expired},
                            {"raced", done->raced}});
  if (done->raced == 0 || !replaces) return Exit::kOk;
  return session.fail(
      Exit::kUnhealthy,
      absl::StrCat(done->raced,
                   " of these keys were left as they are, because clients wrote "
                   "them meanwhile. To restore them too, stop those clients and run "
                   "the command again"));
}

}  // namespace multiraft::cli
