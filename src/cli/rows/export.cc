// The command export.

#include <absl/strings/escaping.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "cli/rows/transfer.h"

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

struct Exported {
  uint64_t keys = 0;
  uint64_t bytes = 0;  ///< Up to the end of the last whole row.
  std::string last_key;
};

/// Reads the file of an export that may have ended anywhere, even within a character.
Result<Exported> read_exported(std::FILE* file, RowFormat format, const std::string& prefix) {
  const std::string_view usual = format == RowFormat::kCsv ? csv_header() : R"({"key)";
  const Result<std::string> first = bytes_of_file(file)();
  if (!first) return first.status();
  if (!usual.starts_with(first->substr(0, usual.size()))) {
    return Status(StatusCode::kInvalidArgument, "line 1 is not from such an export");
  }
  std::rewind(file);
  LineReader lines(bytes_of_file(file), "UTF-8");
  const auto reader = RowReader::create(format, lines);
  for (Exported done;;) {
    auto row = reader->next();
    if (!lines.was_complete()) return done;
    const bool fits = row && *row && (*row)->key > done.last_key && (*row)->key.starts_with(prefix);
    if (!fits) {
      return Status(StatusCode::kInvalidArgument, "line " + std::to_string(reader->line) +
                                                      " is not from such an export" +
                                                      (row ? "" : ": " + row.status().message()));
    }
    done = {done.keys + 1, lines.offset(), std::move((*row)->key)};
  }
}

std::string bound_parameter(std::string_view name, const std::string& key) {
  return "&" + std::string(name) + "_base64=" + absl::WebSafeBase64Escape(key);
}

/// The request for the keys up to the last with the prefix. It lacks their start, since start, end
/// and page token together may be too long.
std::string export_target(const Session& session, std::string prefix) {
  const std::string target = session.keyspace() + "/kv?limit=1000";
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (prefix.empty()) return target;
  ++prefix.back();
  return target + bound_parameter("end", prefix);
}

/// 0 if nobody looks, or if the cluster cannot tell.
uint64_t count_for_progress(Session& session, const std::string& prefix) {
  if (isatty(STDERR_FILENO) == 0) return 0;
  const json::value answer =
      session.peek(session.keyspace() + "/kv?count_only=true" + bound_parameter("prefix", prefix));
  const json::value* count = find_field(answer, "count");
  return count != nullptr && count->is_int64() ? static_cast<uint64_t>(count->get_int64()) : 0;
}

Exit export_pages(Session& session, const std::string& prefix, RowFormat format, Exported& done,
                  std::FILE* out) {
  const uint64_t total = out == stdout && session.out_is_terminal()  // Rows would break the bar.
                             ? 0
                             : count_for_progress(session, prefix);
  if (format == RowFormat::kCsv && done.bytes == 0) write_or_exit(csv_header(), out);
  const std::string target = export_target(session, prefix);
  // The last key itself is skipped below: with one more byte it might be too long.
  const std::string first = std::max(prefix, done.last_key);
  const std::string start = first.empty() ? "" : bound_parameter("start", first);
  Page page;
  do {
    page = session.get_page(target + (page.next.empty() ? start : page.next), "items",
                            "a page of keys");
    if (page.exit != Exit::kOk) return page.exit;
    for (const json::value& item : page.items) {
      if (!done.last_key.empty() && std::exchange(done.last_key, {}) == bytes_in(item, "key")) {
        continue;
      }
      write_or_exit(export_text(format, item.as_object()), out);
      ++done.keys;
    }
    flush_or_exit(out);
    show_transfer(session, done.keys, total);
  } while (!page.next.empty());
  return Exit::kOk;
}

Exit run_export(Session& session, const Arguments& arguments) {
  const std::string& path = arguments.text("file");
  const std::string& prefix = arguments.text("PREFIX");
  const Result<RowFormat> format = row_format_of(arguments, path);
  if (!format) return session.refuse_usage(format.status().message());
  Exported done;
  if (!arguments.has("file") || path == "-") {
    if (arguments.has("continue")) return session.refuse_usage("--continue needs --file");
    const Exit exit = export_pages(session, prefix, *format, done, stdout);
    session.show_progress("");
    return exit;
  }
  const bool exists = access(path.c_str(), F_OK) == 0;
  if (exists && !arguments.has("continue")) {
    return session.refuse_usage(path + " exists: remove it, or add --continue to finish it");
  }
  umask(S_IRWXG | S_IRWXO);  // Like backups, it holds all values.
  const File file(std::fopen(path.c_str(), exists ? "r+be" : "wbxe"));
  if (!file) return session.refuse_usage(file_error(path));
  if (exists) {
    Result<Exported> found = read_exported(file.get(), *format, prefix);
    if (!found) return session.refuse_usage(path + ": " + found.status().message());
    done = std::move(*found);
    const auto end = static_cast<off_t>(done.bytes);
    if (ftruncate(fileno(file.get()), end) != 0 || fseeko(file.get(), end, SEEK_SET) != 0) {
      return session.refuse_usage(file_error(path));
    }
  }
  Exit exit = export_pages(session, prefix, *format, done, file.get());
  session.show_progress("");
  if (exit == Exit::kOk && fsync(fileno(file.get())) != 0) {
    exit = session.fail(Exit::kFailure, file_error(path));
  }
  if (exit != Exit::kOk) {
    return session.fail(exit, "the export is not complete: repeat the command with --continue");
  }
  session.show_fields(json::object{{"keys", done.keys}});
  return exit;
}

}  // namespace

Command export_command() {
  return {"export",
          "Writes keys and values as JSON Lines or CSV.",
          {{"PREFIX", "only keys that begin with this", false}},
          {{"file", "FILE", "write to this new file, and not to standard output"},
           kRowFormatOption,
           {"continue", "", "finish the file of an export that was interrupted"}},
          run_export};
}

}  // namespace multiraft::cli
