// The command import. It reads its file twice: first to check every row, then to write them.

#include <absl/container/flat_hash_set.h>
#include <absl/strings/escaping.h>
#include <absl/time/clock.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/crc32c.h"
#include "base/limits.h"
#include "cli/input.h"
#include "cli/rows/transfer.h"
#include "cli/rows/two_pass_file.h"

namespace multiraft::cli {
namespace {

constexpr size_t kBatchRowsMax = 1'000;
/// Below the 1 MiB that nginx accepts by default.
constexpr size_t kBatchBytesMax = 1'000'000;

/// The first character of JSON Lines shows what they are, whatever the name of their file.
RowFormat guess_row_format(TwoPassFile& file, const std::string& encoding) {
  LineReader lines(file.from_start(), encoding);
  for (auto line = lines.next(); line && *line; line = lines.next()) {
    const size_t first = (*line)->find_first_not_of(" \t");
    if (first == std::string::npos) continue;
    const bool is_json = (**line)[first] == '{' || (**line)[first] == '[';
    return is_json ? RowFormat::kJsonLines : RowFormat::kCsv;
  }
  return RowFormat::kJsonLines;
}

/// Remembers beside the file how many of its rows are imported. If it cannot, nothing is lost but
/// time: writing a row again does no harm.
class ImportMark {
 public:
  /// `subject` names the rows and where they go.
  ImportMark(const std::string& file, std::string subject)
      : path_(file == "-" ? "" : file + ".imported"), subject_(std::move(subject) + " ") {}

  /// Nullopt if the mark is for other rows or another place.
  std::optional<uint64_t> read() const {
    const Result<std::string> text = read_input(path_, limits::kMiB, "a mark");
    if (!text || text->empty()) return 0;
    if (!text->starts_with(subject_)) return std::nullopt;
    return parse_number(text->substr(subject_.size())).value_or(0);
  }
  void write(uint64_t rows) const {
    if (const File file{std::fopen(path_.c_str(), "we")}) {
      std::fputs((subject_ + std::to_string(rows)).c_str(), file.get());
    }
  }
  void remove() const { unlink(path_.c_str()); }

 private:
  const std::string path_;
  const std::string subject_;
};

/// Finds rows that overwrite earlier rows. To bound its memory, it remembers only the hashes of the
/// first keys.
class RepeatedKeys {
 public:
  void add(const std::string& key) {
    const size_t hash = std::hash<std::string>()(key);
    if (hashes_.contains(hash)) {
      if (count_++ == 0) first_ = key;
    } else if (hashes_.size() < kKeysMax) {
      hashes_.insert(hash);
    }
  }
  /// Empty if no key has come twice.
  std::string note() const {
    if (count_ == 0) return "";
    return "the key \"" + printable(first_.substr(0, 100)) +
           "\" comes more than once, and its last row wins; rows that repeat a key: " +
           std::to_string(count_);
  }

 private:
  static constexpr size_t kKeysMax = 900'000;

  absl::flat_hash_set<size_t> hashes_;
  uint64_t count_ = 0;
  std::string first_;
};

/// Collects rows and writes them with one request.
class ImportBatch {
 public:
  explicit ImportBatch(Session& session) : session_(session) {}

  bool has_space_for(const Row& row) const {
    const size_t base64_bytes = (row.key.size() + row.value.size()) / 3 * 4;
    return rows_ == 0 || (rows_ < kBatchRowsMax && puts_.size() + base64_bytes <= kBatchBytesMax);
  }
  void add(const Row& row, uint32_t ttl_seconds) {
    puts_ += rows_++ > 0 ? ",{" : "{";
    puts_ += R"("put":{"key_base64":")" + absl::Base64Escape(row.key) + R"(","value_base64":")" +
             absl::Base64Escape(row.value) + '"';
    puts_ += ttl_seconds > 0 ? ",\"ttl\":" + std::to_string(ttl_seconds) + "}}" : "}}";
  }

  /// Repeats the batch while the cluster may recover, also after an unknown outcome.
  Exit send() {
    if (std::exchange(rows_, 0) == 0) return Exit::kOk;
    const bool is_sharded = session_.options().group.empty();
    const client::Request request =
        make_post(session_.keyspace() + (is_sharded ? "/batch" : "/txn"),
                  (is_sharded ? "{\"ops\":[" : "{\"then\":[") + std::exchange(puts_, {}) + "]}");
    const absl::Time end =
        absl::Now() + absl::Milliseconds(4 * session_.options().client.timeout_ms);
    for (;; absl::SleepFor(absl::Milliseconds(200))) {
      const Answer answer = session_.call(request);
      std::string why;
      const Exit exit = answer ? exit_of_results(answer.json(), why) : answer.exit;
      const bool may_pass = exit == Exit::kUnavailable || exit == Exit::kUnknown;
      if (may_pass && absl::Now() < end) {
        session_.choose_endpoint_again();
        continue;
      }
      if (!why.empty()) session_.complain(why);
      return exit;
    }
  }

 private:
  static Exit exit_of_results(const json::value& answer, std::string& why) {
    const json::array* results = find_list(answer, "results");
    if (results == nullptr) {
      why = "the answer has no results";
      return Exit::kFailure;
    }
    for (const json::value& result : *results) {
      const json::value* status = result.as_object().if_contains("status");
      if (status == nullptr || *status == 204) continue;
      why = bytes_in(result, "detail");
      return exit_of(static_cast<int>(status->as_int64()));
    }
    return Exit::kOk;
  }

  Session& session_;
  std::string puts_;
  size_t rows_ = 0;
};

/// The seconds that the row has left; 0 if it has no limit; nullopt if it has expired.
std::optional<uint64_t> seconds_left(const Row& row) {
  if (!row.expires_unix_ms) return row.ttl_seconds;
  const int64_t now_ms = absl::ToUnixMillis(absl::Now());
  if (*row.expires_unix_ms <= now_ms) return std::nullopt;
  return static_cast<uint64_t>(*row.expires_unix_ms - now_ms - 1) / 1'000 + 1;
}

class Import {
 public:
  Import(Session& session, TwoPassFile& file, std::string path, RowFormat format,
         std::string encoding)
      : session_(session),
        file_(file),
        path_(std::move(path)),
        format_(format),
        encoding_(std::move(encoding)) {}

  Exit run(bool continues) {
    uint32_t checksum = 0;
    RepeatedKeys repeated;
    const Exit checked = for_each_row(true, [&](const Row& row) {
      ++total_;
      repeated.add(row.key);
      checksum = crc32c(row.value, crc32c(row.key, checksum));
      return Exit::kOk;
    });
    if (checked != Exit::kOk) return session_.fail(checked, "nothing was imported");
    if (const std::string note = repeated.note(); !note.empty())
      session_.complain(path_ + ": " + note);
    if (total_ == 0) {
      session_.complain(path_ +
                        " has no rows; if it is an export, check that the export succeeded");
    }
    // A cluster that cannot be reached at all is not waited for.
    const Answer alive = session_.call(make_request("GET", "/livez"));
    if (!alive) return alive.exit;
    const ImportMark mark(path_, std::to_string(checksum) + " " + std::to_string(total_) + " " +
                                     session_.keyspace() + " " + endpoints_text());
    const std::optional<uint64_t> skipped = continues ? mark.read() : 0;
    if (!skipped) {
      return session_.refuse_usage(
          "the interrupted import had other rows, endpoints or another group: leave out "
          "--continue");
    }
    const Exit exit = write_rows(*skipped, mark);
    session_.show_progress("");
    if (exit != Exit::kOk) {
      const bool can_continue = path_ != "-" && mark.read().value_or(0) > 0;
      return session_.fail(exit, std::string("the import is not complete") +
                                     (can_continue ? ": once that is mended, add --continue" : ""));
    }
    mark.remove();
    session_.show_card(
        {{"imported", "imported"}, {"expired", "expired"}, {"done before", "before"}},
        json::object{{"imported", total_ - *skipped - expired_},
                     {"expired", expired_},
                     {"before", *skipped}});
    return exit;
  }

 private:
  std::string endpoints_text() const {
    std::string text;
    for (const std::string& endpoint : session_.options().client.endpoints) text += endpoint + ",";
    return text;
  }

  Exit for_each_row(bool shows_notes, const std::function<Exit(const Row&)>& take) {
    LineReader lines(file_.from_start(), encoding_);
    const auto reader = RowReader::create(format_, lines);
    for (;;) {
      const auto row = reader->next();
      for (const std::string& note : std::exchange(reader->notes, {})) {
        if (shows_notes) session_.complain(path_ + ": " + note);
      }
      if (row && !*row) return Exit::kOk;
      // A day of grace, for a clock that differs from that of the exporting cluster.
      if (!row || seconds_left(**row) > uint64_t{limits::kTtlSecondsMax} + 86'400) {
        return session_.refuse_usage(
            path_ + ", line " + std::to_string(reader->line) + ": " +
            (row ? "expires_at is more than a year from now" : row.status().message()));
      }
      if (const Exit exit = take(**row); exit != Exit::kOk) return exit;
    }
  }

  Exit write_rows(uint64_t skipped, const ImportMark& mark) {
    ImportBatch batch(session_);
    uint64_t passed = 0;
    const Exit exit = for_each_row(false, [&](const Row& row) {
      if (passed++ < skipped) return Exit::kOk;
      if (!batch.has_space_for(row)) {
        if (const Exit sent = batch.send(); sent != Exit::kOk) return sent;
        mark.write(passed - 1);
        show_transfer(session_, passed - 1, total_);
      }
      const std::optional<uint64_t> ttl = seconds_left(row);
      if (ttl)
        batch.add(row, static_cast<uint32_t>(std::min<uint64_t>(*ttl, limits::kTtlSecondsMax)));
      expired_ += ttl ? 0 : 1;
      return Exit::kOk;
    });
    if (exit != Exit::kOk) return exit;
    if (passed == total_) return batch.send();
    return session_.fail(Exit::kFailure, path_ + " has changed during the import");
  }

  Session& session_;
  TwoPassFile& file_;
  const std::string path_;
  const RowFormat format_;
  const std::string encoding_;
  uint64_t total_ = 0;
  uint64_t expired_ = 0;
};

Exit run_import(Session& session, const Arguments& arguments) {
  const std::string& path = arguments.text("FILE");
  const std::string encoding = arguments.text("encoding", "UTF-8");
  Result<RowFormat> format = row_format_of(arguments, path);
  if (!format) return session.refuse_usage(format.status().message());
  if (path.ends_with(kPartialSuffix)) {
    return session.refuse_usage(path +
                                " is an unfinished export: finish it with export --continue");
  }
  Result<TwoPassFile> file = TwoPassFile::open(path);
  if (!file) return session.refuse_usage(file.status().message());
  if (!arguments.has("format") && *format != RowFormat::kCsv && !path.ends_with(".jsonl")) {
    format = guess_row_format(*file, encoding);
  }
  return Import(session, *file, path, *format, encoding).run(arguments.has("continue"));
}

}  // namespace

Command import_command() {
  return {"import",
          "Checks a file of JSON Lines or CSV, and then writes its keys.",
          {{"FILE",
            "as `export` writes it, or a table with the columns key and value; - reads "
            "standard input"}},
          {kRowFormatOption,
           {"encoding", "NAME", "of a file that is neither UTF-8 nor UTF-16, such as windows-1252"},
           {"continue", "", "skip the rows that an interrupted import has written"}},
          run_import};
}

}  // namespace multiraft::cli
