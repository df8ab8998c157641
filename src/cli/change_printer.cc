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

#include "base/limits.h"
#include "base/typed_duration.h"
#include "cli/exit_cleanup.h"
#include "cli/input.h"

namespace multiraft::cli {
namespace {

constexpr size_t kPositionFileBytesMax = 5 * limits::kMiB;

bool is_position_text(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; });
}

json::object change_item(const backup::KeyChange& change) {
  json::object item{{"event", change.is_delete ? "delete" : "put"}};
  put_bytes(item, "key", change.key);
  if (!change.is_delete) put_bytes(item, "value", change.value);
  item["etag"] = change.etag;
  if (!change.expires_at.empty()) item["expires_at"] = change.expires_at;
  return item;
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
    if (arguments.has("position-file")) return wrong("give either --position or --position-file");
    if (first_position_.empty() || !is_position_text(first_position_)) {
      return wrong("--position must be the position of a checkpoint or a snapshot");
    }
  }
  if (!arguments.has("position-file")) return Status::ok();
  path_ = arguments.text("position-file");
  return path_.empty() ? wrong("--position-file needs the name of a file") : read_position_file();
}

Status ChangePrinter::read_position_file() {
  env::FileSystem& fs = session_.environment().file_system();
  // The file itself is replaced at each checkpoint, so it cannot carry the lock.
  auto lock = fs.lock(path_ + ".lock");
  if (!lock) {
    return {lock.status().code(),
            "cannot use the position file " + path_ + ": " + lock.status().message()};
  }
  lock_ = std::move(*lock);
  const Result<bool> exists = fs.exists(path_);
  if (!exists || !*exists) return exists.status();
  Result<std::string> text = read_input(path_, kPositionFileBytesMax, "a position");
  if (!text) return text.status();
  first_position_ = text->substr(0, text->find_last_not_of("\r\n") + 1);
  if (is_position_text(first_position_)) return Status::ok();
  return {StatusCode::kInvalidArgument,
          path_ + " does not contain a position: name another file with --position-file"};
}

/// The old position must not survive, because the output no longer continues it.
Status ChangePrinter::reset() {
  if (!path_.empty()) {
    MR_RETURN_IF_ERROR(session_.environment().file_system().write_file_atomically(path_, ""));
  }
  print("reset", {{"event", "reset"}});
  flush();
  return Status::ok();
}

Status ChangePrinter::resume(const std::string& position) {
  print("resume\t" + position, {{"event", "resume"}, {"position", position}});
  flush();
  return Status::ok();
}

Status ChangePrinter::take(std::span<const backup::KeyChange> changes) {
  for (const backup::KeyChange& change : changes) {
    if (session_.shows_tables()) {
      print((change.is_delete ? "delete\t" : "put\t") + printable(change.key) + "\t" +
                printable(change.value),
            {});
    } else {
      print({}, change_item(change));
    }
  }
  flush();
  if (changes.empty()) exit_if_pipe_closes(0);
  return Status::ok();
}

Status ChangePrinter::checkpoint(const backup::Checkpoint& checkpoint) {
  print("checkpoint\t" + printable(checkpoint.time) + "\t" + printable(checkpoint.position),
        {{"event", "checkpoint"}, {"time", checkpoint.time}, {"position", checkpoint.position}});
  flush();
  if (path_.empty()) return Status::ok();
  MR_RETURN_IF_ERROR(await_delivery());
  return session_.environment().file_system().write_file_atomically(path_,
                                                                    checkpoint.position + "\n");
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
