// The command import. It reads its file twice: first to check every row, then to write them. If
// the keys are not in order, the second pass sorts the rows, and they are written afterwards.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "base/crc32c.h"
#include "base/limits.h"
#include "base/typed_text.h"
#include "cli/rows/import_pipeline.h"
#include "cli/rows/mark_file.h"
#include "cli/rows/sorted_rows.h"
#include "cli/rows/transfer.h"
#include "cli/rows/two_pass_file.h"
#include "client/api/cluster.h"
#include "client/api/keys.h"

namespace multiraft::cli {
namespace {

/// The first character of JSON shows what it is, whatever the name of its file.
RowFormat guess_row_format(TwoPassFile& file, const std::string& encoding) {
  LineReader lines(file.from_start(), encoding);
  const Result<std::string_view> start = lines.peek();
  const size_t first = start ? start->find_first_not_of(" \t\r\n") : std::string_view::npos;
  if (first == std::string_view::npos) return RowFormat::kJsonLines;
  return (*start)[first] == '{' || (*start)[first] == '[' ? RowFormat::kJsonLines : RowFormat::kCsv;
}

/// "CHECKSUM ROWS KEYSPACE ENDPOINTS, DONE", as 0.2.0 writes it too.
bool is_import_mark(std::string_view text) {
  const std::vector<std::string> words = absl::StrSplit(std::string(text), ' ');
  return words.size() == 5 && parse_number(words[0]) && parse_number(words[1]) &&
         words[2].starts_with(client_api::keyspace_path("")) && words[3].ends_with(',') &&
         parse_number(words[4]);
}

enum class RowOrder : uint8_t { kOfFile, kByKey };

/// Remembers beside the file how many of its rows are imported, and in which order. If it cannot,
/// --continue starts from the first row.
class ImportMark {
 public:
  struct Progress {
    uint64_t rows = 0;
    RowOrder order = RowOrder::kOfFile;
  };

  /// `subject` has the number of rows and where they go.
  ImportMark(const std::string& file, uint32_t checksum, std::string subject)
      : file_(file == "-" ? "" : file + ".imported", is_import_mark),
        checksum_(checksum),
        subject_(std::move(subject)) {}

  const MarkFile& file() const { return file_; }
  /// Nullopt if the mark is that of an interrupted import of other rows, or to another place.
  std::optional<Progress> read() const {
    const std::optional<std::string> text = file_.read();
    if (!text) return Progress();
    for (const RowOrder order : {RowOrder::kOfFile, RowOrder::kByKey}) {
      const std::string head = head_for(order);
      if (!text->starts_with(head)) continue;
      return Progress{parse_number(text->substr(head.size())).value_or(0), order};
    }
    const std::vector<std::string> words = absl::StrSplit(*text, ' ');
    return words.at(1) == words.back() ? std::optional(Progress()) : std::nullopt;
  }
  void write(const Progress& progress) const {
    file_.write(head_for(progress.order) + std::to_string(progress.rows));
  }

 private:
  /// The order is a 33rd bit of the checksum. A version that does not sort therefore takes the mark
  /// of sorted rows for that of another file, instead of skipping the wrong rows.
  std::string head_for(RowOrder order) const {
    const uint64_t order_bit = order == RowOrder::kByKey ? uint64_t{1} << 32 : 0;
    return std::to_string(order_bit | checksum_) + " " + subject_ + " ";
  }

  const MarkFile file_;
  const uint32_t checksum_;
  const std::string subject_;
};

RowNote repeated_key_note(const std::string& row, const std::string& key) {
  return {row + ": the key \"" + printable(key.substr(0, 100)) +
              "\" appears more than once, and its last row wins",
          risks::kDuplicateKeys};
}

/// Finds rows that overwrite earlier rows. To bound its memory, it remembers only the hashes of the
/// first keys.
class RepeatedKeys {
 public:
  /// False if the key has certainly not come before.
  bool add(const std::string& key, uint64_t line) {
    const bool is_greatest = key > greatest_;
    if (is_greatest) greatest_ = key;
    is_sorted_ = is_sorted_ && (is_greatest || key == greatest_);
    const size_t hash = std::hash<std::string>()(key);
    if (hashes_.contains(hash)) {
      if (!first_) first_ = repeated_key_note("line " + std::to_string(line), key);
      return true;
    }
    if (hashes_.size() >= kKeysMax) {
      may_have_missed_ |= !is_greatest;
      return !is_greatest;
    }
    hashes_.insert(hash);
    return false;
  }
  /// True if no key was less than the one before it.
  bool is_sorted() const { return is_sorted_; }
  const std::optional<RowNote>& first() const { return first_; }
  bool may_have_missed() const { return may_have_missed_; }

 private:
  static constexpr size_t kKeysMax = 900'000;

  absl::flat_hash_set<size_t> hashes_;
  bool may_have_missed_ = false;
  bool is_sorted_ = true;
  std::optional<RowNote> first_;
  std::string greatest_;
};

/// The seconds that the row has left; 0 if it has no limit; nullopt if it has expired.
std::optional<uint64_t> seconds_left(const Row& row) {
  if (!row.expires_unix_ms) return row.ttl_seconds;
  const int64_t now_ms = absl::ToUnixMillis(absl::Now());
  if (*row.expires_unix_ms <= now_ms) return std::nullopt;
  return static_cast<uint64_t>(*row.expires_unix_ms - now_ms - 1) / 1'000 + 1;
}

/// An expired row is not written, so it cannot overwrite the earlier rows of its key. This
/// remembers such rows, so that the earlier ones are skipped too.
class ExpiringRows {
 public:
  struct Last {
    uint64_t number = 0;
    bool has_expired = false;
  };

  /// For a row that may repeat a key. False if there are too many.
  bool add(const Row& row, uint64_t number) {
    constexpr uint64_t kLongestImportSeconds = 86'400;
    constexpr size_t kEntryBytes = 100;
    if (!row.expires_unix_ms || seconds_left(row).value_or(0) > kLongestImportSeconds) return true;
    const Last last{number, !seconds_left(row)};
    if (last_rows_.insert_or_assign(row.key, last).second) bytes_ += row.key.size() + kEntryBytes;
    return bytes_ <= 128 * limits::kMiB;
  }
  /// Null unless such a row comes after the row `number`.
  const Last* find_later(const std::string& key, uint64_t number) const {
    const auto last = last_rows_.find(key);
    return last != last_rows_.end() && last->second.number > number ? &last->second : nullptr;
  }

 private:
  absl::flat_hash_map<std::string, Last> last_rows_;
  size_t bytes_ = 0;
};

using Risks = std::set<std::string_view>;

class Import {
 public:
  Import(Session& session, TwoPassFile& file, std::string path, RowFormat format,
         std::string encoding, Risks accepted)
      : session_(session),
        file_(file),
        path_(std::move(path)),
        format_(format),
        encoding_(std::move(encoding)),
        accepted_(std::move(accepted)) {}

  Exit run(bool continues) {
    RepeatedKeys repeated;
    const Exit checked = check_rows(repeated);
    if (checked != Exit::kOk) return session_.fail(checked, "nothing was imported");
    if (total_ == 0) {
      session_.complain(path_ +
                        " has no rows; if it is an export, check that the export succeeded");
    }
    // A cluster that cannot be reached at all is not waited for.
    const Answer alive = session_.call(client_api::get_livez());
    if (!alive) return alive.exit;
    const ImportMark mark(path_, checksum_,
                          std::to_string(total_) + " " +
                              client_api::keyspace_path(session_.group()) + " " + endpoints_text());
    if (mark.file().is_foreign()) {
      const std::string why = mark.file().path() + " was not written by import and is left alone";
      if (continues) return session_.refuse_usage(why + ": leave out --continue");
      session_.complain(why + ", so this import cannot be continued after an interruption");
    }
    // A new cluster at the same endpoints has none of the rows, so this mark names the cluster.
    const ImportMark finished(
        path_, checksum_,
        std::to_string(total_) + " " + client_api::keyspace_path(session_.group()) + " " +
            endpoints_text() + std::string(alive.response.field("Multiraft-Cluster")) + ",");
    if (continues && total_ > 0 &&
        finished.read().value_or(ImportMark::Progress()).rows == total_) {
      session_.complain("this import has already finished; to repeat it, leave out --continue");
      return report(Exit::kOk, total_, mark);
    }
    const std::optional<ImportMark::Progress> before =
        continues ? mark.read() : ImportMark::Progress();
    if (!before) {
      return session_.refuse_usage(
          "the interrupted import had other rows, endpoints or another group: leave out "
          "--continue");
    }
    // Sorting saves nothing within one group, or for rows that may be one transaction anyway.
    const bool is_group = !session_.options().group.empty();
    const bool gains = !repeated.is_sorted() && !is_group && total_ > ImportBatch::kRowsMax;
    const bool is_resumed = before->rows > 0;
    if (is_resumed ? before->order == RowOrder::kByKey : gains) {
      if (const Exit sorted = sort_rows(is_resumed); sorted != Exit::kOk) {
        return session_.fail(sorted, "nothing was imported");
      }
    }
    const Exit exit = write_rows(before->rows, mark);
    // A script that retries with --continue must not overwrite what clients have written since.
    if (exit == Exit::kOk && continues) finished.write({total_});
    if (exit == Exit::kOk && !continues) mark.file().remove();
    return report(exit, before->rows, mark);
  }

 private:
  /// The first pass. It names all risks, so that the user needs only one more attempt.
  Exit check_rows(RepeatedKeys& repeated) {
    uint64_t key_bytes = 0;
    Exit exit = for_each_row(true, [&](const Row& row, uint64_t line) {
      ++total_;
      if (repeated.add(row.key, line) && !expiring_.add(row, total_)) {
        return session_.refuse_usage(path_ +
                                     ": too many rows that expire may repeat a key; sort "
                                     "the file by key and keep one row per key");
      }
      checksum_ = crc32c(row.value, crc32c(row.key, checksum_));
      sort_bytes_ += SortedRows::bytes_of(row);
      key_bytes += SortedRows::bytes_of(row) - row.value.size();
      return Exit::kOk;
    });
    if (exit != Exit::kOk) return exit;
    if (repeated.first()) {
      show_note(*repeated.first());
    } else if (repeated.may_have_missed() && !accepted_.contains(risks::kDuplicateKeys)) {
      exit = find_repeated_key(key_bytes);
    }
    if (exit != Exit::kOk || refused_.empty()) return exit;
    std::set<std::string> words(accepted_.begin(), accepted_.end());
    for (const std::string_view word : refused_) words.emplace(word);
    return session_.refuse_usage(
        "this could lose or misread data: correct the file, or allow it with --accept " +
        absl::StrJoin(words, ","));
  }

  /// For more keys than RepeatedKeys remembers.
  Exit find_repeated_key(uint64_t key_bytes) {
    SortedRows keys(session_.environment());
    Status status = keys.check_space(key_bytes);
    if (status) {
      const Exit read = for_each_checked_row([&](const Row& row, uint64_t number) {
        status = keys.add({row.key, "", std::nullopt, 0}, number);
        return status ? Exit::kOk : Exit::kFailure;
      });
      if (status && read != Exit::kOk) return read;
    }
    std::string previous;
    if (status) {
      status = keys.for_each([&](const Row& row, uint64_t number) {
        if (std::exchange(previous, row.key) != row.key) return true;
        show_note(repeated_key_note("row " + std::to_string(number), row.key));
        return false;
      });
    }
    if (!status)
      show_note({"duplicate keys cannot be ruled out: " + status.message(), risks::kDuplicateKeys});
    return Exit::kOk;
  }

  void show_note(const RowNote& note) {
    const std::string risk = note.risk.empty() ? "" : " (" + std::string(note.risk) + ")";
    session_.complain(path_ + ": " + note.text + risk);
    if (!note.risk.empty() && !accepted_.contains(note.risk)) refused_.insert(note.risk);
  }

  Exit report(Exit exit, uint64_t skipped, const ImportMark& mark) {
    session_.show_progress("");
    if (expired_ > 0) {
      session_.complain(path_ +
                        ": expired rows are skipped, so their keys stay as they are; rows: " +
                        std::to_string(expired_) + ", the first has the key \"" +
                        printable(first_expired_key_.substr(0, 100)) + "\"");
    }
    if (exit == Exit::kUnknown) {
      session_.complain(
          "the last rows may still be applied, even over newer values; wait until all nodes "
          "respond or have restarted before you write these keys again");
    }
    if (exit != Exit::kOk) {
      const bool can_continue =
          path_ != "-" && mark.read().value_or(ImportMark::Progress()).rows > 0;
      return session_.fail(exit,
                           std::string("the import is not complete") +
                               (can_continue ? ": after you fix the cause, add --continue" : ""));
    }
    session_.show_card(
        {{"imported", "imported"}, {"expired", "expired"}, {"done before", "before"}},
        json::object{
            {"imported", total_ - skipped - expired_}, {"expired", expired_}, {"before", skipped}});
    return exit;
  }

  std::string endpoints_text() const {
    std::string text;
    for (const std::string& endpoint : session_.options().client.endpoints) text += endpoint + ",";
    return text;
  }

  Exit for_each_row(bool shows_notes, const std::function<Exit(const Row&, uint64_t line)>& take) {
    LineReader lines(file_.from_start(), encoding_);
    const auto reader = RowReader::create(format_, lines);
    for (;;) {
      const auto row = reader->next();
      for (const RowNote& note : std::exchange(reader->notes, {})) {
        if (shows_notes) show_note(note);
      }
      if (row && !*row) return Exit::kOk;
      // A day of grace, for a clock that differs from that of the exporting cluster.
      if (!row || seconds_left(**row) > uint64_t{limits::kTtlSecondsMax} + 86'400) {
        return session_.refuse_usage(
            path_ + ", line " + std::to_string(reader->line) + ": " +
            (row ? "expires_at is more than a year from now: choose an earlier time, or none"
                 : row.status().message()));
      }
      if (const Exit exit = take(**row, reader->line); exit != Exit::kOk) return exit;
    }
  }

  /// Gets a row and its number in the file, from 1.
  using TakeRow = std::function<Exit(const Row&, uint64_t number)>;

  /// Reads the file again, and fails at its end if it differs from what was checked.
  Exit for_each_checked_row(const TakeRow& take) {
    uint64_t number = 0;
    uint32_t checksum = 0;
    const Exit exit = for_each_row(false, [&](const Row& row, uint64_t /*line*/) {
      checksum = crc32c(row.value, crc32c(row.key, checksum));
      return take(row, ++number);
    });
    if (exit != Exit::kOk || (number == total_ && checksum == checksum_)) return exit;
    return session_.fail(Exit::kFailure, path_ + " has changed during the import");
  }

  Exit for_each_sorted_row(const TakeRow& take) {
    Exit exit = Exit::kOk;
    const Status read = sorted_->for_each([&](const Row& row, uint64_t number) {
      exit = take(row, number);
      return exit == Exit::kOk;
    });
    return read ? exit : session_.fail(Exit::kFailure, read.message());
  }

  /// Fills `sorted_`. If the temporary directory does not allow that, the import only takes longer,
  /// unless the sorted order `is_required` to find the rows that an earlier run has written.
  Exit sort_rows(bool is_required) {
    Status status = sorted_.emplace(session_.environment()).check_space(sort_bytes_);
    if (status) {
      show_step(session_, "sorting", total_);
      const Exit read = for_each_checked_row([&](const Row& row, uint64_t number) {
        status = sorted_->add(row, number);
        return status ? Exit::kOk : Exit::kFailure;
      });
      if (status && read == Exit::kOk) status = sorted_->finish();
      session_.show_progress("");
      if (status && read != Exit::kOk) return read;
    }
    if (!status) {
      sorted_.reset();
      if (is_required) return session_.refuse_usage(status.message() + ", or leave out --continue");
      session_.complain(status.message());
      session_.complain(path_ + " is imported in its own order, which takes longer");
    }
    // The node may have closed the idle connection meanwhile. A read can be retried safely then.
    const Answer alive = session_.call(client_api::get_livez());
    return alive ? Exit::kOk : alive.exit;
  }

  void skip_expired(const Row& row) {
    if (expired_++ == 0) first_expired_key_ = row.key;
  }

  Exit write_rows(uint64_t skipped, const ImportMark& mark) {
    ImportPipeline pipeline(session_, [&](uint64_t rows) {
      if (rows == total_) return;
      mark.write({rows, sorted_ ? RowOrder::kByKey : RowOrder::kOfFile});
      show_transfer(session_, rows, total_);
    });
    ImportBatch batch;
    uint64_t passed = 0;
    const TakeRow write = [&](const Row& row, uint64_t number) {
      if (passed++ < skipped) return Exit::kOk;
      if (!batch.has_space_for(row)) {
        const Exit sent = pipeline.send(std::exchange(batch, ImportBatch()), passed - 1);
        if (sent != Exit::kOk) return sent;
      }
      if (const ExpiringRows::Last* later = expiring_.find_later(row.key, number)) {
        if (later->has_expired) skip_expired(row);
        return Exit::kOk;
      }
      const std::optional<uint64_t> ttl = seconds_left(row);
      if (ttl)
        batch.add(row, static_cast<uint32_t>(std::min<uint64_t>(*ttl, limits::kTtlSecondsMax)));
      if (!ttl) skip_expired(row);
      return Exit::kOk;
    };
    Exit exit = sorted_ ? for_each_sorted_row(write) : for_each_checked_row(write);
    if (exit == Exit::kOk) exit = pipeline.send(std::move(batch), passed);
    const Exit written = pipeline.finish();
    return written == Exit::kOk ? exit : written;
  }

  Session& session_;
  TwoPassFile& file_;
  const std::string path_;
  const RowFormat format_;
  const std::string encoding_;
  const Risks accepted_;
  Risks refused_;
  ExpiringRows expiring_;
  std::optional<SortedRows> sorted_;  ///< Empty if the rows are written in the order of the file.
  uint64_t total_ = 0;
  uint64_t sort_bytes_ = 0;
  uint32_t checksum_ = 0;  ///< Of the keys and values that were checked.
  uint64_t expired_ = 0;
  std::string first_expired_key_;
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
  Risks accepted;
  for (const std::string_view word : typed_list(arguments.text("accept"))) {
    if (!word.empty() && std::ranges::count(risks::kAll, word) == 0) {
      const std::vector<std::string> words(std::begin(risks::kAll), std::end(risks::kAll));
      return session.refuse_usage("--accept takes some of " + absl::StrJoin(words, ", "));
    }
    accepted.insert(word);
  }
  Result<TwoPassFile> file = TwoPassFile::open(path);
  if (!file) return session.refuse_usage(file.status().message());
  if (!arguments.has("format") && *format != RowFormat::kCsv && !path.ends_with(".jsonl")) {
    format = guess_row_format(*file, encoding);
  }
  return Import(session, *file, path, *format, encoding, std::move(accepted))
      .run(arguments.has("continue"));
}

}  // namespace

Command import_command() {
  return {"import",
          "Checks a file of JSON Lines or CSV, and then writes its keys.",
          {{"FILE",
            "a file written by `export`, a JSON export of Consul or etcd, or a table with the "
            "columns key and value; - reads standard input",
            true, Dash::kStandardStream}},
          {kRowFormatOption,
           {"encoding", "NAME",
            "the encoding of a file that is neither UTF-8 nor UTF-16, such as windows-1252"},
           {"accept", "RISKS",
            "allow the losses that a refusal has named, such as duplicate-keys,lost-flags"},
           {"continue", "", "skip the rows that an interrupted import has written"}},
          run_import,
          kShowsGroup | kChanges};
}

}  // namespace multiraft::cli
