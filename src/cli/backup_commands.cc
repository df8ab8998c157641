// backup: the state of a whole cluster in a directory, and back.

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <memory>
#include <string>
#include <utility>

#include "backup/archive.h"
#include "backup/range_recovery.h"
#include "backup/restore.h"
#include "backup/save.h"
#include "backup/source.h"
#include "base/range_groups.h"
#include "base/typed_text.h"
#include "cli/backup_pieces.h"
#include "cli/backup_record_commands.h"
#include "cli/continuous_commands.h"
#include "cli/input.h"
#include "cli/location.h"
#include "cli/restore_texts.h"
#include "cli/rollback_options.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "cli/store_options.h"
#include "client/api/access.h"
#include "client/api/groups.h"

namespace multiraft::cli {
namespace {

Exit explain(Session& session, const Status& status) {
  session.show_progress("");
  if (is_revoked_certificate(status)) return session.refuse_certificate(status.message());
  session.complain(status.message());
  switch (status.code()) {
    case StatusCode::kAlreadyExists:
    case StatusCode::kConflict:
      return Exit::kPrecondition;
    case StatusCode::kNotFound:
      return Exit::kNotFound;
    case StatusCode::kUnavailable:
      return Exit::kUnavailable;
    case StatusCode::kUnknownOutcome:
      return Exit::kUnknown;
    default:
      return Exit::kFailure;
  }
}

/// The same after requests to the cluster. Statuses have no code for a refusal of the credentials,
/// so it asks for `probe`, which needs the same role as the command.
Exit explain_remote(Session& session, const Status& status,
                    client::Request probe = client_api::list_users().request) {
  const Exit exit = explain(session, status);
  if (status.code() != StatusCode::kInvalidArgument) return exit;
  probe.retry = false;
  const auto response =
      session.client().call(std::move(probe), [](std::string_view) { return false; });
  if (!response || exit_of(response->status) != Exit::kNotAllowed) return exit;
  return session.fail(Exit::kNotAllowed,
                      "saving needs the role backup or admin, and restoring needs the role admin");
}

backup::Progress progress_of(Session& session) {
  return [&session](const std::string& text) { session.show_progress(text); };
}

backup::Clients clients_of(Session& session) {
  return {session.environment(), session.access(), session.options().client};
}

/// Says so if the backup lacks keys that were closed as lost.
bool report_lost_keys(Session& session, backup::Source& source) {
  const Result<registry::RegistryView> saved = source.read_registry();
  if (!saved) return false;
  const Status whole = backup::check_no_lost_keys(source.describe(), *saved);
  if (!whole) session.complain(whole.message() + ". Keep a backup from before the loss");
  return !whole;
}

json::object describe(const backup::ArchiveFile& file) {
  return {{"file", file.name},
          {"group", to_string(file.group)},
          {"bytes", file.bytes},
          {"revision", to_string(file.revision)}};
}

void show(Session& session, const backup::Archive& archive, json::array files) {
  const std::vector<Column> columns = {{"FILE", "file"},
                                       {"GROUP", "group"},
                                       {"BYTES", "bytes"},
                                       {"REVISION", "revision"},
                                       {"KEYS", "keys"}};
  json::array missing;
  for (const GroupId group : archive.missing) missing.emplace_back(to_string(group));
  if (!missing.empty()) {
    session.complain("the backup is partial; it lacks the groups " + json::serialize(missing));
  }
  if (!archive.undecided.empty()) {
    const size_t others = archive.undecided.size() - 1;
    session.complain("the backup is partial; it may lack the last transactions in range " +
                     to_string(archive.undecided.front()) +
                     (others == 0 ? "" : " and " + std::to_string(others) + " more"));
  }
  session.show_rows(
      columns,
      json::object{{"cluster", to_string(archive.cluster)},
                   {"epoch", archive.epoch.empty() ? backup::kFirstEpoch : archive.epoch},
                   {"taken_unix_ms", archive.taken_ms},
                   {"files", std::move(files)},
                   {"missing", std::move(missing)}},
      "files");
}

void show(Session& session, const backup::Archive& archive) {
  json::array files;
  for (const backup::ArchiveFile& file : archive.files) files.push_back(describe(file));
  show(session, archive, std::move(files));
}

constexpr const char* kContinueAdvice =
    "the saved ranges are kept. To finish this backup, run the command again with --continue "
    "within five minutes";

Exit run_save(Session& session, const Arguments& arguments) {
  const Result<size_t> parallel = read_parallel(arguments);
  if (!parallel) return session.refuse_usage(parallel.status().message());
  const Result<uint64_t> max_age = read_max_age_seconds(arguments);
  if (!max_age) return session.refuse_usage(max_age.status().message());
  auto files = open_location(session.environment(), arguments);
  if (!files) return session.refuse_usage(files.status().message());
  if (arguments.has("join") &&
      (arguments.has("continue") || arguments.has("partial") || arguments.has("max-age"))) {
    return session.refuse_usage(
        "--continue, --partial and --max-age belong to the command that finishes the backup, so "
        "leave them out with --join");
  }
  CommandSnapshots snapshots(session, /*is_backup=*/true);
  backup::Saver::Options options;
  if (arguments.has("partial")) options.extent = backup::Saver::Extent::kReachable;
  options.is_packed = !arguments.has("uncompressed") || arguments.has("key-file");
  options.parallel = *parallel;
  options.temporary_directory = temporary_directory();
  options.take_snapshot = [&](backup::Snapshot& taken) {
    return snapshots.holder().take({}, taken);
  };
  options.release_snapshot = [&] { snapshots.holder().release(); };
  options.on_divided = [&] {
    snapshots.holder().keep_at_close();
    snapshots.say_after_signal(kContinueAdvice);
  };
  options.progress = progress_of(session);
  backup::Clients clients = clients_of(session);
  backup::Saver saver(clients, **files, std::move(options));
  if (arguments.has("join")) {
    const Status joined = join_save(session, **files, saver, clients);
    return joined ? Exit::kOk
                  : explain_remote(session, joined, client_api::download_group("0").request);
  }
  const auto saved = arguments.has("continue")
                         ? continue_save(session, **files, saver, snapshots.holder())
                         : saver.run();
  snapshots.say_after_signal(nullptr);
  const bool is_replaced = saved.status().code() == StatusCode::kConflict;
  if (!saved && !is_replaced && saver.plan()) {
    session.show_progress("");
    session.complain(kContinueAdvice);
  } else if (!saved && !is_replaced) {
    snapshots.holder().release();
  }
  if (!saved)
    return explain_remote(session, saved.status(), client_api::download_group("0").request);
  if (!saved->is_partial()) report_saved(session, **files, *saved, *max_age);
  show(session, *saved);
  for (const backup::LockedKeys& locked : saver.undecided()) {
    std::string keys;
    for (const std::string& key : locked.oldest) keys += " " + client::percent_encode(key);
    session.complain("range " + to_string(locked.range) + " has " + std::to_string(locked.count) +
                     " locked keys whose transactions cannot be decided now. They are saved with "
                     "their earlier values. The oldest are:" +
                     keys);
  }
  const auto source = backup::open_archive(**files);
  const bool lacks_keys = source && report_lost_keys(session, **source);
  return saved->is_partial() || lacks_keys ? Exit::kUnhealthy : Exit::kOk;
}

Exit run_inspect(Session& session, const Arguments& arguments) {
  const auto location = open_location(session.environment(), arguments);
  if (!location) return session.refuse_usage(location.status().message());
  const Result<bool> is_continuous = is_continuous_backup(session.environment(), **location);
  if (!is_continuous) return explain(session, is_continuous.status());
  if (*is_continuous) return inspect_continuous(session, arguments, **location);
  const auto source = backup::open_archive(**location);
  if (!source) return explain(session, source.status());
  if (arguments.has("at") || arguments.has("points") || arguments.has("epoch")) {
    return session.refuse_usage(
        "--at, --epoch and --points are only for the location of backup follow");
  }
  show(session, (*source)->archive());
  return Exit::kOk;
}

/// Goes on behind a file that is damaged, so that all of them are named.
Exit run_verify(Session& session, const Arguments& arguments) {
  const auto location = open_location(session.environment(), arguments);
  if (!location) return session.refuse_usage(location.status().message());
  const Result<bool> is_continuous = is_continuous_backup(session.environment(), **location);
  if (!is_continuous) return explain(session, is_continuous.status());
  if (*is_continuous) return verify_continuous(session, arguments, **location);
  const auto source = backup::open_archive(**location);
  if (!source) return explain(session, source.status());
  const backup::Archive& archive = (*source)->archive();
  json::array files;
  std::vector<Status> damage;
  Exit exit = Exit::kOk;
  for (const backup::ArchiveFile& file : archive.files) {
    session.show_progress("checking " + file.name);
    const Result<backup::StateSummary> read = (*source)->read(file, nullptr);
    if (!read) {
      exit = explain(session, read.status());
      const StatusCode code = read.status().code();
      if (code == StatusCode::kCorruption || code == StatusCode::kNotFound)
        damage.push_back(read.status());
      continue;
    }
    json::object row = describe(file);
    row["keys"] = read->keys;
    files.push_back(std::move(row));
  }
  session.show_progress("");
  show(session, archive, std::move(files));
  // A storage that fails says nothing about the present files, and neither do earlier versions.
  if ((exit == Exit::kOk || !damage.empty()) && !arguments.has(kAsOfOption.name)) {
    report_verified(session, archive, damage);
  }
  if (exit != Exit::kOk) return exit;
  return report_lost_keys(session, **source) || archive.is_partial() ? Exit::kUnhealthy : exit;
}

/// Reads --only, --start and --end. Returns what is wrong, or nothing.
std::string read_part(const Arguments& arguments, backup::Restorer::Options& options) {
  if (arguments.has("only")) {
    for (const std::string_view item : typed_list(arguments.text("only"))) {
      const std::optional<uint64_t> id = parse_number(item);
      if (!id) return "--only takes numbers of groups and ranges, as in --only 7,8";
      options.only_groups.emplace_back(*id);
    }
    if (options.only_groups.empty()) return "--only names no group or range";
  }
  if (!arguments.has("start") && !arguments.has("end")) return {};
  options.only_keys = {arguments.text("start"), arguments.text("end")};
  if (arguments.has("end") && options.only_keys->end <= options.only_keys->start) {
    return "--end must be greater than --start";
  }
  return {};
}

backup::Restorer::Options restorer_options(Session& session, const Arguments& arguments) {
  backup::Restorer::Options options;
  options.repeats = arguments.has("again");
  options.goes_on = arguments.has("continue") || options.repeats;
  options.accepts_partial = arguments.has("partial");
  options.accepts_older_access = arguments.has("accept-older-access");
  options.permissions = {.merges = arguments.has("merge"),
                         .uses_other_cluster = arguments.has("other-cluster"),
                         .adds_users = arguments.has("add-users"),
                         .omits_users = arguments.has("no-users")};
  options.progress = progress_of(session);
  options.warn = [&session](const std::string& text) {
    session.show_progress("");
    session.complain(text);
  };
  return options;
}

Exit run_restore(Session& session, const Arguments& arguments) {
  const Result<size_t> parallel = read_parallel(arguments);
  if (!parallel) return session.refuse_usage(parallel.status().message());
  if (is_spelled_rollback(arguments)) return run_spelled_rollback(session, arguments);
  if (arguments.has("include-expired")) {
    return session.refuse_usage(
        "a restore keeps each key's expiry time. Run it without --include-expired; if keys have "
        "expired, it prints the backup rollback command that brings them back");
  }
  const auto location = open_location(session.environment(), arguments);
  if (!location) return session.refuse_usage(location.status().message());
  backup::Restorer::Options options = restorer_options(session, arguments);
  if (const std::string wrong = read_part(arguments, options); !wrong.empty()) {
    return session.refuse_usage(wrong);
  }
  if (const std::string wrong = read_share(arguments, options); !wrong.empty()) {
    return session.refuse_usage(wrong);
  }
  const bool is_later_share = options.share.number > 1;
  const bool is_part = options.only_keys || !options.only_groups.empty();
  const PointRequest request{.has_keys = !is_part || options.only_keys ||
                                         std::ranges::any_of(options.only_groups, is_range_group),
                             .has_groups = !options.only_keys || !options.only_groups.empty()};
  OpenedPoint point;
  const Exit opened = open_restore_point(session, arguments, **location, request, point);
  if (opened != Exit::kOk) return opened;
  options.is_dry = arguments.has("dry-run");
  const backup::Archive& archive = point.source->archive();
  const Result<std::string> plan = restore_plan(session, *point.source, options);
  if (!plan) return explain(session, plan.status());
  if (options.is_dry) {
    session.complain("this would restore " + *plan);
  } else if (arguments.has("yes")) {
    session.complain("this restores " + *plan);
  } else if (!session.is_confirmed(arguments, "This restores " + *plan)) {
    return Exit::kUsage;
  }
  const Result<bool> is_continuous = agent::is_continuous(**location);
  if (!is_continuous) return explain(session, is_continuous.status());
  options.revival_command = revival_command(arguments, *is_continuous ? archive.snapshot_ms : 0);
  options.source = point.source.get();
  bool has_started = false;
  options.on_started = [&] {
    has_started = true;
    point.begin_changes();
  };
  options.parallel = *parallel;
  backup::Clients clients = clients_of(session);
  const Status restored = backup::Restorer(clients, std::move(options)).run();
  if (!restored) return explain_remote(session, restored);
  point.finish();
  session.show_progress("");
  if (arguments.has("dry-run")) {
    if (!is_part) show(session, archive);
    session.complain("nothing was changed. The files are intact, and the checks have passed");
  } else if (is_later_share) {
    session.complain("this share is loaded. The restore is complete when share 1 ends");
  } else if (!is_part && has_started) {
    if (*is_continuous) report_restored(session, (*location)->describe(""));
    session.complain(
        "the restore is complete. Create your feeds again, and give the backups of this cluster a "
        "new location");
  }
  return Exit::kOk;
}

Exit run_abandon(Session& session, const Arguments& arguments) {
  backup::RestoreJournal journal(session.client());
  if (const Status read = journal.read(); !read) return explain_remote(session, read);
  if (journal.unfinished() == nullptr && !journal.has_adopted()) {
    session.complain("no restore is unfinished, so there is nothing to abandon");
    return Exit::kOk;
  }
  const std::string plan =
      "This abandons the unfinished restore: the loaded keys stay, and the others will be missing.";
  if (!session.is_confirmed(arguments, plan)) return Exit::kUsage;
  const Status abandoned = journal.abandon();
  return abandoned ? Exit::kOk : explain_remote(session, abandoned);
}

Exit run_restore_store(Session& session, const Arguments& arguments) {
  backup::Restorer::StoreFile file;
  file.path = arguments.text("FILE");
  file.group = GroupId(parse_number(arguments.text("GROUP")).value_or(0));
  for (const std::string_view item : typed_list(arguments.text("NODES"))) {
    file.voters.emplace_back(parse_number(item).value_or(0));
  }
  if (!file.group || file.voters.empty() || std::ranges::count(file.voters, NodeId()) > 0) {
    return session.refuse_usage("as in: group restore 7 1,2,3 snapshot.db");
  }
  const Result<json::object> settings = read_store_options(arguments);
  if (!settings) return session.refuse_usage(settings.status().message());
  file.reading = {.temporary_directory = temporary_directory(),
                  .skips_hash_check = arguments.has("skip-hash-check"),
                  .ignores_auth = arguments.has("ignore-auth")};
  file.keeps_client_ca = arguments.has("keep-client-ca");
  file.settings_json = json::serialize(*settings);
  if (arguments.has("key-file")) {
    const auto key =
        storage::read_key_file(session.environment().file_system(), arguments.text("key-file"));
    if (!key) return session.refuse_usage(key.status().message());
    file.reading.key = *key;
  }
  backup::Clients clients = clients_of(session);
  const Status restored = backup::Restorer(clients, restorer_options(session, arguments)).run(file);
  if (!restored) return explain_remote(session, restored);
  return show_endpoints(session, to_string(file.group));
}

}  // namespace

Exit explain_backup_error(Session& session, const Status& status) {
  return explain(session, status);
}

std::vector<Command> backup_commands() {
  return {
      {"backup save",
       "Backs up all groups, ranges and the registry while the cluster runs.",
       {kLocation},
       location_options(
           {{"partial", "", "skip unavailable data, and exit with status 8 if any was skipped"},
            {"continue", "", "finish an interrupted backup at its snapshot, if that still exists"},
            {"join", "", "save ranges for the backup that another process is saving there"},
            {"uncompressed", "", "do not compress, so that 0.3.0 and earlier can restore it"},
            kMaxAgeOption,
            kParallelOption}),
       run_save,
       kShowsCluster | kChanges},
      follow_command(),
      expire_command(),
      {"backup inspect",
       "Lists the contents of a backup, or the times that a continuous backup can restore.",
       {kLocation},
       source_options({{"at", "TIME", "show to which times a restore with this option returns"},
                       kEpochOption,
                       {"points", "", "list each restore point"}}),
       run_inspect,
       kShowsCluster,
       {excludes("at", {"points"})}},
      {"backup verify",
       "Reads a whole backup and reports any corruption.",
       {kLocation},
       source_options({}),
       run_verify,
       kShowsCluster},
      {"backup restore",
       "Restores a backup into a new cluster, or a part of it into any cluster.",
       {kLocation},
       source_options(with_rollback_options(
           {kAtOption,
            kEpochOption,
            {"dry-run", "", "check the files and the cluster, but change nothing"},
            {"continue", "", "resume this restore if it is unfinished; succeed if it has finished"},
            {"again", "", "run this restore even if it has finished or was abandoned before"},
            {"merge", "", "accept a target that has keys; keep them, and add the others"},
            {"other-cluster", "",
             "accept an unrelated cluster's backup in a cluster that has keys"},
            {"add-users", "",
             "let the users, tokens and stores' client CAs of the backup work in this cluster"},
            {"no-users", "", "leave them out, as for a test copy"},
            {"accept-older-access", "",
             "if the newest copy of users and revocations is damaged, use an older one"},
            {"only", "GROUPS", "only these groups and ranges of the backup, such as 7,8"},
            {"start", "KEY", "only the keys of the sharded keyspace at or after this key"},
            {"end", "KEY", "only the keys of the sharded keyspace before this key"},
            {"partial", "", "accept a partial backup; the missing parts stay empty"},
            {"share", "K/N", "load share K of N; share 1 begins and finishes the restore"},
            kParallelOption,
            {"prefix", "PREFIX", "run backup rollback instead, for a prefix that has no keys"},
            {"replace", "", "run backup rollback instead, even if keys exist"},
            {"to-prefix", "PREFIX", "with --prefix: as for backup rollback"},
            {"include-expired", "", "with --prefix or --replace: bring back expired keys too"},
            {"yes", "", "do not ask for confirmation"}})),
       run_restore,
       kShowsCluster | kChanges,
       with_rollback_rules(
           {excludes("merge", {"replace"}),
            excludes("again", {"continue"}, "--again also resumes an unfinished restore"),
            needs("live", {"prefix", "replace"}), needs("undo-to", {"prefix", "replace"}),
            needs("no-undo", {"prefix", "replace"}), excludes("add-users", {"no-users"}),
            excludes("no-users", {"prefix", "to-prefix", "replace"}, "a rollback changes no users"),
            excludes("add-users", {"prefix", "to-prefix", "replace"},
                     "a rollback changes no users"),
            excludes("accept-older-access", {"prefix", "to-prefix", "replace"},
                     "a rollback changes no users")})},
      rollback_command(),
      {"backup abandon",
       "Abandons an unfinished restore, so that the keys loaded so far are served.",
       {},
       {{"yes", "", "do not ask for confirmation"}},
       run_abandon,
       kChangesCluster},
      {"group restore",
       "Creates an etcd store from a file, with the settings in that file unless others are given.",
       {{"GROUP", "the number of the new group"},
        {"NODES", "its voters, such as 1,2,3"},
        {"FILE",
         "from `etcdctl snapshot save` on a store or an etcd, or a store's file of a backup"}},
       store_options({{"continue", "", "resume an interrupted restore"},
                      {"ignore-auth", "", "accept the file of an etcd with authentication enabled"},
                      {"keep-client-ca", "",
                       "let the client certificates of the saved store work in this one"},
                      {"key-file", "FILE", "the key of an encrypted backup"},
                      {"partial", "", "accept a store that was saved during its own restore"},
                      {"skip-hash-check", "",
                       "accept a file from etcd's data directory, which has no checksum"}}),
       run_restore_store,
       kShowsCluster | kChanges,
       {needs("force", {"quota-bytes", "compact-after"}),
        excludes("keep-client-ca", {"client-ca"})}},
  };
}

}  // namespace multiraft::cli
