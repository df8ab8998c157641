// The command export.

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <climits>
#include <optional>
#include <utility>

#include "backup/key_span.h"
#include "base/base64.h"
#include "cli/rows/export_file.h"
#include "cli/rows/transfer.h"
#include "cli/snapshot_use.h"
#include "env/check_close.h"

namespace multiraft::cli {
namespace {

std::string export_text(RowFormat format, const json::object& item) {
  if (format == RowFormat::kJsonLines) {
    json::object row;
    for (const auto& field : item) {
      if (RowFields().find(field.key()) != nullptr) row[field.key()] = field.value();
    }
    return json::serialize(row) + "\n";
  }
  RowFields fields;
  for (const auto& field : item) {
    auto* place = fields.find(field.key());
    if (place != nullptr && field.value().is_string()) place->emplace(field.value().get_string());
  }
  return csv_text(fields);
}

std::string bound_parameter(std::string_view name, const std::string& key) {
  return "&" + std::string(name) + "_base64=" + encode_base64(key, Base64::kUrl);
}

/// The request for the keys up to the last with the prefix. It lacks their start, since start, end
/// and page token together may be too long.
std::string export_target(const Session& session, const std::string& prefix) {
  return session.keyspace() + "/kv?limit=1000" + backup::span_query({{}, prefix_end(prefix)});
}

/// 0 if nobody looks, or if the cluster cannot tell.
uint64_t count_for_progress(Session& session, const std::string& prefix) {
  if (isatty(STDERR_FILENO) == 0) return 0;
  const json::value answer =
      session.peek(session.keyspace() + "/kv?count_only=true" + bound_parameter("prefix", prefix));
  const json::value* count = find_field(answer, "count");
  return count != nullptr && count->is_int64() ? static_cast<uint64_t>(count->get_int64()) : 0;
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
  std::string target;
  std::string first_key;  ///< For the first request. Empty: `target` implies it.
  /// Why there is no snapshot, unless the user has asked for that.
  std::string lack_of_snapshot{};
  // -- Set by export_pages().
  uint64_t pages = 0;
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
  const std::string start = first.empty() ? "" : bound_parameter("start", first);
  Page page;
  do {
    page = session.get_page(source.target + (page.next.empty() ? start : page.next), "items",
                            "a page of keys");
    source.has_expired = page.has_snapshot_expired;
    if (page.exit != Exit::kOk) return page.exit;
    ++source.pages;
    for (const json::value& item : page.items) {
      if (!done.last_key.empty() && std::exchange(done.last_key, {}) == bytes_in(item, "key")) {
        continue;
      }
      writer.add(export_text(format, item.as_object()));
      ++done.keys;
    }
    writer.flush();
    show_transfer(session, done.keys, total);
  } while (!page.next.empty());
  writer.finish();
  return Exit::kOk;
}

Exit choose_source(Session& session, const Arguments& arguments, backup::SnapshotHolder& snapshots,
                   ExportSource& source) {
  const std::string& prefix = arguments.text("PREFIX");
  source = {export_target(session, prefix), prefix};
  if (arguments.has("no-snapshot")) return Exit::kOk;
  backup::Snapshot snapshot{arguments.text("snapshot-id"), {}, {}};
  if (arguments.has("snapshot-id")) {
    source.target += "&" + snapshot.parameter();
  } else if (!session.options().group.empty()) {
    source.lack_of_snapshot = "an explicit group has no snapshots";
  } else if (auto failure = snapshots.take(KeySpan::with_prefix(prefix), snapshot)) {
    if (!backup::is_too_old(*failure)) {
      const Exit exit = explain_failure(session, std::move(*failure));
      return session.fail(exit, "cannot take a snapshot; --no-snapshot exports without one");
    }
    source.lack_of_snapshot = "the cluster is too old for snapshots";
  } else {
    source = {"/v1/kv?limit=1000&" + snapshot.parameter(), {}};
  }
  return Exit::kOk;
}

/// Writes the rows after `done`, and says so if the export is not the state of one instant.
Exit export_rows(Session& session, const Arguments& arguments, RowFormat format, Exported& done,
                 std::FILE* out) {
  const uint64_t earlier_keys = done.keys;
  CommandSnapshots snapshots(session);
  ExportSource source;
  Exit exit = choose_source(session, arguments, snapshots.holder(), source);
  if (exit != Exit::kOk) return exit;
  exit = export_pages(session, arguments.text("PREFIX"), source, format, done, out);
  session.show_progress("");
  if (source.has_expired) {
    session.complain(
        "the snapshot has ended before the export, so only a new export is the state of one "
        "instant. If many keys change while it runs, raise -history_max_mb or use --no-snapshot");
  }
  if (exit != Exit::kOk || arguments.has("no-snapshot")) return exit;
  if (earlier_keys > 0) {
    session.complain("the export is not the state of one instant, because its first " +
                     std::to_string(earlier_keys) + " keys are from an earlier run" +
                     (arguments.has("snapshot-id") ? ", unless that had the same --snapshot-id"
                                                   : ". If you need that, export again"));
  } else if (!source.lack_of_snapshot.empty() && source.pages > 1) {
    session.complain("the export is not the state of one instant, because " +
                     source.lack_of_snapshot + "; --no-snapshot hides this note");
  }
  return exit;
}

/// Appending to a finished export would mix old rows with new ones, so its rows must be current.
Exit check_rows_are_current(Session& session, const std::string& path, const std::string& prefix,
                            const Exported& done) {
  const std::string target = export_target(session, prefix);
  const std::string start = prefix.empty() ? "" : bound_parameter("start", prefix);
  uint64_t keys = 0;
  uint32_t checksum = 0;
  Page page;
  do {
    page = session.get_page(target + (page.next.empty() ? start : page.next), "items",
                            "a page of keys");
    if (page.exit != Exit::kOk) return page.exit;
    for (size_t i = 0; i < page.items.size() && keys < done.keys; ++i, ++keys) {
      checksum =
          row_checksum(bytes_in(page.items[i], "key"), bytes_in(page.items[i], "value"), checksum);
    }
  } while (!page.next.empty() && keys < done.keys);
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
  } else if (*origin == ExportFile::Origin::kUnknownSource) {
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
  ExportFile file(path, *format, session.keyspace(), prefix);
  Exit exit = open_export(session, arguments, file, done);
  if (exit != Exit::kOk) return exit;
  exit = export_rows(session, arguments, *format, done, file.stream());
  if (exit == Exit::kOk) {
    const Status published = file.publish();
    if (!published) exit = session.fail(Exit::kFailure, published.message());
  }
  if (exit != Exit::kOk) {
    return session.fail(exit, "the export is not complete: run the command again with --continue");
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
       {"continue", "", "finish the file of an export that was interrupted"},
       {"no-snapshot", "", "take no snapshot; a key that changes may appear with either value"},
       kSnapshotIdOption},
      run_export,
      kShowsGroup,
      {excludes("snapshot-id", {"no-snapshot"}),
       needs("output", {"file"},
             "it formats the summary; --format chooses the format of the rows")}};
}

}  // namespace multiraft::cli
