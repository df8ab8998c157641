// The command export.

#include <absl/strings/escaping.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <climits>
#include <optional>
#include <utility>

#include "cli/rows/transfer.h"
#include "env/posix/posix_env.h"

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

Exit export_pages(Session& session, const std::string& prefix, RowFormat format, Exported& done,
                  std::FILE* out) {
  const uint64_t total = out == stdout && session.out_is_terminal()  // Rows would break the bar.
                             ? 0
                             : count_for_progress(session, prefix);
  RowWriter writer(out);
  if (format == RowFormat::kCsv && done.bytes == 0) writer.add(csv_header());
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
      writer.add(export_text(format, item.as_object()));
      ++done.keys;
    }
    writer.flush();
    show_transfer(session, done.keys, total);
  } while (!page.next.empty());
  writer.finish();
  return Exit::kOk;
}

Status export_file_error(const std::string& path) {
  return {StatusCode::kIoError, file_error(path)};
}

/// Opens the file and locks it, so that two exports never write to the same one.
Result<File> open_for_export(const std::string& path, const char* mode) {
  File file(std::fopen(path.c_str(), mode));
  if (!file) return export_file_error(path);
  if (flock(fileno(file.get()), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Status(StatusCode::kConflict, "another export is writing to " + path);
  }
  return file;
}

/// Opens `partial` for the next row. With `continues` it keeps the whole rows of an earlier export,
/// and says in `done` how far that one got.
Result<File> open_partial(const std::string& path, const std::string& partial, bool continues,
                          RowFormat format, const std::string& prefix, Exported& done) {
  const bool exists = access(path.c_str(), F_OK) == 0;
  if (exists && !continues) {
    return Status(StatusCode::kAlreadyExists,
                  path + " exists: remove it, or add --continue to finish it");
  }
  // An export of 0.2.0 has its final name from the start.
  const std::string& earlier = exists ? path : partial;
  if (access(earlier.c_str(), F_OK) != 0) return open_for_export(partial, "wbxe");
  Result<File> file = open_for_export(earlier, "r+be");
  if (!file) return file;
  if (!continues) {
    unlink(partial.c_str());
    return open_for_export(partial, "wbxe");
  }
  Result<Exported> found = read_exported(file->get(), format, prefix);
  if (!found) return Status(found.status().code(), earlier + ": " + found.status().message());
  done = std::move(*found);
  const auto end = static_cast<off_t>(done.bytes);
  if (std::rename(earlier.c_str(), partial.c_str()) != 0 ||
      ftruncate(fileno(file->get()), end) != 0 || fseeko(file->get(), end, SEEK_SET) != 0) {
    return export_file_error(earlier);
  }
  return file;
}

/// Gives the file its final name once its contents are durable.
Status publish_export(std::FILE* file, const std::string& partial, const std::string& path) {
  if (fsync(fileno(file)) != 0) return export_file_error(partial);
  if (access(path.c_str(), F_OK) == 0) {
    return {StatusCode::kAlreadyExists, path + " was created during the export: remove it"};
  }
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  MR_RETURN_IF_ERROR(env->file_system().rename(partial, path));
  // A directory that may be written but not read cannot be synced. The export is whole anyway.
  const size_t slash = path.rfind('/');
  (void)env->file_system().sync_directory(slash == path.npos ? "." : path.substr(0, slash + 1));
  return Status::ok();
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
  if (path.empty()) return session.refuse_usage("--file needs the name of a file");
  umask(S_IRWXG | S_IRWXO);  // Like backups, it holds all values.
  const std::string partial = path + std::string(kPartialSuffix);
  const Result<File> file =
      open_partial(path, partial, arguments.has("continue"), *format, prefix, done);
  if (!file) return session.refuse_usage(file.status().message());
  Exit exit = export_pages(session, prefix, *format, done, file->get());
  session.show_progress("");
  if (exit == Exit::kOk) {
    const Status published = publish_export(file->get(), partial, path);
    if (!published) exit = session.fail(Exit::kFailure, published.message());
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
