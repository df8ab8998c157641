// The command export.

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <climits>
#include <optional>
#include <utility>

#include "cli/rows/export_file.h"
#include "cli/rows/transfer.h"
#include "cli/snapshot_use.h"
#include "env/check_close.h"

namespace multiraft::cli {
namespace {

std::string export_text(RowFormat format, const responses::Item<responses::Owned>& read) {
  json::object item;
  put_bytes(item, "key", read.key);
  if (read.value) put_bytes(item, "value", *read.value);
  if (read.expires_at) item["expires_at"] = *read.expires_at;
  if (format == RowFormat::kJsonLines) return json::serialize(item) + "\n";
  RowFields fields;
  for (const auto& field : item) {
    auto* place = fields.find(field.key());
    if (place != nullptr && field.value().is_string()) place->emplace(field.value().get_string());
  }
  return csv_text(fields);
}

using Scan = client_api::Call<responses::KeyPage>;

/// Reads the keys before `end`. It lacks their start, since start, end and page token together may
/// be too long.
Scan scan_before(const Session& session, const std::string& end) {
  Scan scan = client_api::scan_keys(session.group()).with_parameter("limit", "1000");
  return end.empty() ? scan : std::move(scan).with_key("end", end);
}

/// The page that `token` names, or without a token the one that begins at `start`.
TypedAnswer<responses::KeyPage> read_page(Session& session, Scan scan, const std::string& start,
                                          const std::string& token) {
  if (token.empty() && !start.empty()) client_api::add_key_parameter(scan.request, "start", start);
  return read_key_page(session, std::move(scan).with_parameter("page_token", token));
}

/// 0 if nobody looks, or if the cluster cannot tell.
uint64_t count_for_progress(Session& session, const std::string& prefix) {
  if (isatty(STDERR_FILENO) == 0) return 0;
  return session.peek(client_api::count_keys(session.group()).with_key("prefix", prefix))
      ->count.value_or(0);
}

/// Writes rows so that the output ends within a row until finish() is called. A reader can then
/// tell an interrupted export from a whole one, even in a pipe, and the formats need no end mark.
class RowWriter {
 public:
  explicit RowWriter(std::FILE* out) : out_(out) {}

  void add(std::string_view text) {
    last_row_at_ = pending_.size();
    pending_ += text;
  }
  /// Writes all rows but the last, and the first byte of that one.
  void flush() {
    if (last_row_at_) write(*std::exchange(last_row_at_, std::nullopt) + 1);
  }
  void finish() { write(pending_.size()); }

 private:
  void write(size_t bytes) {
    for (std::string_view rest(pending_.data(), bytes); !rest.empty();) {
      const size_t size = piece_size(rest);
      write_or_exit(rest.substr(0, size), out_);
      flush_or_exit(out_);
      rest.remove_prefix(size);
    }
    pending_.erase(0, bytes);
  }
  /// A pipe takes up to PIPE_BUF bytes atomically, so an export that is killed while it waits for
  /// its reader ends with one of these pieces. None of them ends next to the end of a row.
  static size_t piece_size(std::string_view rest) {
    if (rest.size() <= PIPE_BUF) return rest.size();
    if (rest[PIPE_BUF - 1] == '\n') return PIPE_BUF - 2;
    return rest[PIPE_BUF] == '\n' ? PIPE_BUF - 1 : PIPE_BUF;
  }

  std::FILE* const out_;
  std::string pending_;
  std::optional<size_t> last_row_at_;  ///< In `pending_`; unset if no row was added since flush().
};

/// The requests of an export, and what it knows about their consistency.
struct ExportSource {
  Scan scan;
  std::string first_key;          ///< For the first request. Empty: `scan` implies it.
  bool must_be_one_page = false;  ///< Without a snapshot, only a page is read at one instant.
  // -- Set by export_pages().
  bool has_expired = false;
};

Exit export_pages(Session& session, const std::string& prefix, ExportSource& source,
                  RowFormat format, Exported& done, std::FILE* out) {
  const uint64_t total = out == stdout && session.out_is_terminal()  // Rows would break the bar.
                             ? 0
                             : count_for_progress(session, prefix);
  RowWriter writer(out);
  if (format == RowFormat::kCsv && done.bytes == 0) writer.add(csv_header());
  // The last key itself is skipped below: with one more byte it might be too long.
  const std::string first = std::max(source.first_key, done.last_key);
  std::string token;
  do {
    const auto page = read_page(session, source.scan, first, token);
    source.has_expired = client::problem_code(page.response) == "snapshot_expired";
    if (!page) return page.exit;
    token = page->next_page_token.value_or("");
    if (source.must_be_one_page && !token.empty()) {
      return session.refuse_usage(
          "the keys do not fit into one read, and an explicit group has no snapshots, so the "
          "export could have half of a transaction. Add --no-snapshot if nothing writes these keys "
          "meanwhile, or if you accept that");
    }
    for (const auto& item : *page->items) {
      if (!done.last_key.empty() && std::exchange(done.last_key, {}) == item.key) continue;
      writer.add(export_text(format, item));
      ++done.keys;
    }
    writer.flush();
    show_transfer(session, done.keys, total);
  } while (!token.empty());
  writer.finish();
  return Exit::kOk;
}

Exit choose_source(Session& session, const Arguments& arguments, backup::SnapshotHolder& snapshots,
                   ExportSource& source) {
  const std::string& prefix = arguments.text("PREFIX");
  source = {scan_before(session, prefix_end(prefix)), prefix};
  if (arguments.has("snapshot-id")) {
    client_api::add_parameter(source.scan.request, "snapshot", arguments.text("snapshot-id"));
  } else if (!arguments.has("no-snapshot") && session.group().empty()) {
    backup::Snapshot snapshot;
    if (auto failure = snapshots.take(KeySpan::with_prefix(prefix), snapshot)) {
      const Exit exit = explain_failure(session, std::move(*failure));
      return session.fail(exit, "cannot take a snapshot; --no-snapshot exports without one");
    }
    source = {scan_before(session, "").with_parameter("snapshot", snapshot.id), {}};
  }
  return Exit::kOk;
}

/// Writes the rows after `done`.
Exit export_rows(Session& session, const Arguments& arguments, RowFormat format, Exported& done,
                 std::FILE* out) {
  CommandSnapshots snapshots(session);
  ExportSource source;
  Exit exit = choose_source(session, arguments, snapshots.holder(), source);
  if (exit != Exit::kOk) return exit;
  source.must_be_one_page = !session.group().empty() && !arguments.has("no-snapshot");
  exit = export_pages(session, arguments.text("PREFIX"), source, format, done, out);
  session.show_progress("");
  if (source.has_expired) {
    session.complain(
        "the snapshot has ended before the export, so only a new export is the state of one "
        "instant. If many keys change while it runs, raise -history_max_mb or use --no-snapshot");
  }
  return exit;
}

/// Appending to a finished export would mix old rows with new ones, so its rows must be current.
Exit check_rows_are_current(Session& session, const std::string& path, const std::string& prefix,
                            const Exported& done) {
  const Scan scan = scan_before(session, prefix_end(prefix));
  uint64_t keys = 0;
  uint32_t checksum = 0;
  std::string token;
  do {
    const auto page = read_page(session, scan, prefix, token);
    if (!page) return page.exit;
    token = page->next_page_token.value_or("");
    for (size_t i = 0; i < page->items->size() && keys < done.keys; ++i, ++keys) {
      const auto& item = (*page->items)[i];
      checksum = row_checksum(item.key, item.value.value_or(""), checksum);
    }
  } while (!token.empty() && keys < done.keys);
  if (keys == done.keys && checksum == done.checksum) return Exit::kOk;
  return session.refuse_usage(
      path + " looks finished, and its rows differ from the current keys: remove it for a new " +
      "export. If it is an unfinished export of 0.2.0, rename it to " + path +
      std::string(kPartialSuffix) + " and run the command again");
}

Exit open_export(Session& session, const Arguments& arguments, ExportFile& file, Exported& done) {
  const auto exit_after = [&session](const Status& status) {
    return status ? Exit::kOk : session.refuse_usage(status.message());
  };
  if (!arguments.has("continue")) return exit_after(file.create());
  const std::string& path = arguments.text("file");
  const Result<ExportFile::Origin> origin = file.reopen(done);
  if (!origin) return exit_after(origin.status());
  if (*origin == ExportFile::Origin::kMaybeFinished) {
    const Exit exit = check_rows_are_current(session, path, arguments.text("PREFIX"), done);
    if (exit != Exit::kOk) return exit;
  }
  if (done.keys > 0 && *origin != ExportFile::Origin::kSameSnapshot &&
      !arguments.has("no-snapshot")) {
    return session.refuse_usage(
        "the rows so far are from another instant, so " + path +
        " could get half of a transaction. Leave out --continue for a new export, or accept that "
        "with --no-snapshot");
  }
  if (*origin == ExportFile::Origin::kUnknownSource) {
    session.complain(path + " has no record of its prefix and group; if they were not those of " +
                     "this command, remove the file and export again");
  }
  return exit_after(file.resume(done));
}

Exit run_export(Session& session, const Arguments& arguments) {
  const std::string& path = arguments.text("file");
  const std::string& prefix = arguments.text("PREFIX");
  const Result<RowFormat> format = row_format_of(arguments, path);
  if (!format) return session.refuse_usage(format.status().message());
  if (arguments.has("snapshot-id")) {
    if (!require_sharded_keyspace(session, "a snapshot")) return Exit::kUsage;
  } else if (explain_wildcard(session, prefix)) {
    // An empty file would look like a finished export of those keys.
    return Exit::kUsage;
  }
  session.spread_load();
  Exported done;
  if (!arguments.has("file") || path == "-") {
    if (arguments.has("continue")) return session.refuse_usage("--continue needs --file");
    const Exit exit = export_rows(session, arguments, *format, done, stdout);
    if (exit != Exit::kOk) return exit;
    const Status closed = env::check_close(STDOUT_FILENO, "standard output");
    return closed ? exit : session.fail(Exit::kFailure, closed.message());
  }
  if (path.empty()) return session.refuse_usage("--file needs the name of a file");
  umask(S_IRWXG | S_IRWXO);  // Like backups, it holds all values.
  ExportFile file(path, *format, client_api::keyspace_path(session.group()), prefix,
                  arguments.text("snapshot-id"));
  Exit exit = open_export(session, arguments, file, done);
  if (exit != Exit::kOk) return exit;
  exit = export_rows(session, arguments, *format, done, file.stream());
  if (exit == Exit::kOk) {
    const Status published = file.publish();
    if (!published) exit = session.fail(Exit::kFailure, published.message());
  }
  // The same command would be refused again, and the error has said what to change.
  if (exit == Exit::kUsage || exit == Exit::kNotFound || exit == Exit::kNotAllowed) {
    if (done.keys > 0) return session.fail(exit, "the export is not complete");
    file.discard();
    return exit;
  }
  if (exit != Exit::kOk) {
    const bool can_continue = arguments.has("no-snapshot") || arguments.has("snapshot-id");
    return session.fail(exit, std::string("the export is not complete: run the command again") +
                                  (can_continue ? " with --continue" : ""));
  }
  session.show_fields(json::object{{"keys", done.keys}});
  return exit;
}

}  // namespace

Command export_command() {
  return {
      "export",
      "Writes keys and values as JSON Lines or CSV, as of one instant.",
      {{"PREFIX", "only keys with this prefix", false}},
      {{"file", "FILE", "write to this new file instead of standard output", Dash::kStandardStream},
       kRowFormatOption,
       {"continue", "",
        "finish an interrupted file; needs --no-snapshot or the same --snapshot-id"},
       {"no-snapshot", "", "take no snapshot; a key that changes may appear with either value"},
       kSnapshotIdOption},
      run_export,
      kShowsGroup,
      {excludes("snapshot-id", {"no-snapshot"}),
       needs("output", {"file"},
             "it formats the summary; --format chooses the format of the rows")}};
}

}  // namespace multiraft::cli
