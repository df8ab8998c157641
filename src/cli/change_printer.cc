#include "cli/change_printer.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include "base/typed_duration.h"
#include "cli/exit_cleanup.h"

namespace multiraft::cli {
namespace {

json::object change_item(const backup::KeyChange& change) {
  using Kind = backup::KeyChange::Kind;
  json::object item;
  if (change.kind == Kind::kDeleteSpan) {
    item["event"] = "delete_span";
    put_bytes(item, "start", change.key);
    put_bytes(item, "end", change.end);
  } else {
    item["event"] = change.kind == Kind::kPut ? "put" : "delete";
    put_bytes(item, "key", change.key);
  }
  if (change.kind == Kind::kPut) put_bytes(item, "value", change.value);
  item["etag"] = change.etag;
  if (!change.expires_at.empty()) item["expires_at"] = change.expires_at;
  return item;
}

std::string change_line(const backup::KeyChange& change) {
  using Kind = backup::KeyChange::Kind;
  if (change.kind == Kind::kDeleteSpan) {
    return "delete_span\t" + printable(change.key) + "\t" + printable(change.end);
  }
  return (change.kind == Kind::kPut ? "put\t" : "delete\t") + printable(change.key) + "\t" +
         printable(change.value);
}

bool is_output(mode_t kind) {
  struct stat status {};
  return fstat(STDOUT_FILENO, &status) == 0 && (status.st_mode & S_IFMT) == kind;
}

/// Without this, a command whose keys do not change would outlive its reader.
void exit_if_pipe_closes(int within_ms) {
  pollfd output{STDOUT_FILENO, 0, 0};
  if (poll(&output, 1, within_ms) > 0 && (output.revents & POLLERR) != 0) {
    clean_up_and_exit(static_cast<int>(Exit::kFailure));
  }
}

/// What is left in a pipe is lost with its reader, and what is in the page cache with the machine.
Status await_delivery() {
  constexpr int kLookMs = 10;
  if (is_output(S_IFREG) && fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL) {
    return {StatusCode::kIoError, std::string("cannot write the output: ") + std::strerror(errno)};
  }
  if (!is_output(S_IFIFO)) return Status::ok();
  for (int unread = 0; ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0 && unread > 0;) {
    exit_if_pipe_closes(kLookMs);
  }
  return Status::ok();
}

}  // namespace

Status ChangePrinter::open(const Arguments& arguments) {
  const auto wrong = [](std::string why) {
    return Status(StatusCode::kInvalidArgument, std::move(why));
  };
  if (arguments.has("checkpoint")) {
    const Result<int64_t> interval = typed_duration(arguments.text("checkpoint"));
    if (!interval || *interval < 100 * env::kMillisecond) {
      return wrong("--checkpoint must be a duration of at least 100ms, such as 5s");
    }
    checkpoint_ns_ = *interval;
  }
  first_position_ = arguments.text("position");
  if (arguments.has("position")) {
    if (first_position_.empty() || !is_position_text(first_position_)) {
      return wrong("--position must be the position of a checkpoint or a snapshot");
    }
  }
  if (!arguments.has("position-file")) return Status::ok();
  const std::string& path = arguments.text("position-file");
  if (path.empty()) return wrong("--position-file needs the name of a file");
  Result<PositionFile> file = PositionFile::open(session_.environment().file_system(), path);
  if (!file) return file.status();
  first_position_ = file->position();
  file_ = std::move(*file);
  return Status::ok();
}

/// A program that has so far got only checkpoints may discard everything after the last one when it
/// restarts. It would lose those changes if the output suddenly continued after them.
Status ChangePrinter::choose_progress(const Arguments& arguments) {
  if (file_) journal_.emplace(session_.environment().file_system(), file_->journal_path());
  if (file_ && !first_position_.empty() && file_->is_between_checkpoints() &&
      !arguments.has("progress")) {
    const std::string& path = arguments.text("position-file");
    const std::string danger =
        path +
        " has the position of a progress line, so a program that commits only at checkpoints lacks "
        "the changes before it. For such a program, delete " +
        path +
        " and begin again with --checkpoints-only. If yours stores its output at progress lines "
        "too, use --progress";
    if (arguments.has("checkpoints-only")) return {StatusCode::kInvalidArgument, danger};
    resume_notice_ = danger + ", which omits this message";
  }
  if (arguments.has("checkpoints-only")) {
    progress_ = Progress::kNever;
    return Status::ok();
  }
  const bool is_new = file_ && file_->position().empty() && file_->former_position().empty();
  if (!arguments.has("progress") && !is_new && !(file_ && file_->has_progress())) {
    return Status::ok();
  }
  progress_ = Progress::kAlways;
  return file_ && !file_->has_progress() ? file_->note_progress() : Status::ok();
}

std::string ChangePrinter::former_position() const {
  if (!file_) return "";
  return file_->former_position().empty() ? file_->position() : file_->former_position();
}

void ChangePrinter::note_compact() {
  resume_notice_.clear();  // Its consumers have always had to store their output at progress lines.
  if (progress_ == Progress::kIfCompact) progress_ = Progress::kAlways;
  journal_.reset();
}

/// The old position must not survive, because the output no longer continues it.
Status ChangePrinter::reset() {
  if (file_) MR_RETURN_IF_ERROR(file_->store(""));
  if (journal_) MR_RETURN_IF_ERROR(journal_->remove());
  is_in_first_copy_ = true;
  is_consumer_stored_ = false;
  has_printed_changes_ = false;
  print("reset", {{"event", "reset"}});
  flush();
  return Status::ok();
}

Status ChangePrinter::resume(const std::string& position) {
  if (journal_) MR_RETURN_IF_ERROR(journal_->resume(position));
  if (!resume_notice_.empty()) session_.complain(std::exchange(resume_notice_, {}));
  print("resume\t" + position, {{"event", "resume"}, {"position", position}});
  flush();
  return Status::ok();
}

Status ChangePrinter::take(std::span<const backup::KeyChange> changes) {
  if (journal_) MR_RETURN_IF_ERROR(journal_->note(changes));
  for (const backup::KeyChange& change : changes) print_change(change);
  flush();
  has_printed_changes_ |= !changes.empty();
  if (changes.empty()) exit_if_pipe_closes(0);
  return Status::ok();
}

Status ChangePrinter::checkpoint(const backup::Checkpoint& checkpoint) {
  const bool has_journal = journal_ && journal_->is_open();
  if (has_journal) {
    for (const std::string& key : journal_->doubtful_keys()) {
      print_change({.kind = backup::KeyChange::Kind::kDelete, .key = key, .etag = "0"});
    }
  }
  print("checkpoint\t" + printable(checkpoint.time) + "\t" + printable(checkpoint.position),
        {{"event", "checkpoint"}, {"time", checkpoint.time}, {"position", checkpoint.position}});
  is_in_first_copy_ = false;
  MR_RETURN_IF_ERROR(store(checkpoint.position, /*is_checkpoint=*/true));
  return has_journal ? journal_->remove() : Status::ok();
}

Result<bool> ChangePrinter::keep_progress(const std::string& position) {
  const bool is_first = !std::exchange(is_consumer_stored_, true);
  if (file_ && is_first) MR_RETURN_IF_ERROR(file_->store_consumer(position));
  // The position at which a stream begins would save the next run nothing.
  if (progress_ == Progress::kAlways && (has_printed_changes_ || !is_first)) {
    print("progress\t" + printable(position), {{"event", "progress"}, {"position", position}});
    const bool is_journaled = journal_ && (is_in_first_copy_ || journal_->is_open());
    if (is_journaled) MR_RETURN_IF_ERROR(journal_->prepare(position));
    MR_RETURN_IF_ERROR(store(position, /*is_checkpoint=*/false));
    if (is_journaled) MR_RETURN_IF_ERROR(journal_->begin_at(position));
    return true;
  }
  // A run that finds no position begins a new copy, which needs none of these changes.
  return is_in_first_copy_;
}

Status ChangePrinter::note_idle(const backup::Checkpoint& checkpoint) {
  print("idle\t" + printable(checkpoint.time), {{"event", "idle"}, {"time", checkpoint.time}});
  flush();
  return Status::ok();
}

Status ChangePrinter::store(const std::string& position, bool is_checkpoint) {
  flush();
  if (!file_) return Status::ok();
  MR_RETURN_IF_ERROR(await_delivery());
  return is_checkpoint ? file_->store(position) : file_->store_between_checkpoints(position);
}

void ChangePrinter::print_change(const backup::KeyChange& change) {
  if (session_.shows_tables()) {
    print(change_line(change), {});
  } else {
    print({}, change_item(change));
  }
}

/// Each write ends with a line, so that a command that is killed leaves no half of a short one.
void ChangePrinter::print(const std::string& line, const json::object& item) {
  const std::string text = session_.shows_tables() ? line + "\n" : session_.item_text(item);
  if (buffered_bytes_ + text.size() > PIPE_BUF) flush();
  session_.write(text);
  buffered_bytes_ += text.size();
}

void ChangePrinter::flush() {
  session_.flush();
  buffered_bytes_ = 0;
}

}  // namespace multiraft::cli
