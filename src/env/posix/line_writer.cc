#include "env/posix/line_writer.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <thread>
#include <utility>

#include "base/coverage.h"
#include "base/mutex.h"
#include "env/posix/start_thread.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {
namespace {

/// Written at once; small enough that a slow reader sees lines arrive.
constexpr size_t kPieceBytes = 64 * 1024;

/// If the reader is gone or the disk is full, only the rest of `text` is lost.
void write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t n = ::write(fd, text.data(), text.size());
    if (n > 0) {
      text.remove_prefix(static_cast<size_t>(n));
    } else if (n < 0 && errno == EAGAIN) {
      // Another user of the descriptor may have made it non-blocking.
      pollfd ready{fd, POLLOUT, 0};
      (void)::poll(&ready, 1, -1);
    } else if (n == 0 || errno != EINTR) {
      return;
    }
  }
}

}  // namespace

struct LineWriter::State {
  /// A duplicate: if a write hangs, the caller's number may be reused for another file.
  explicit State(Options given)
      : options(std::move(given)), fd(::fcntl(options.fd, F_DUPFD_CLOEXEC, 0)) {}

  void run();

  const Options options;
  const UniqueFd fd;
  mutable Mutex mutex;
  Condition changed;
  std::string queue MR_GUARDED_BY(mutex);
  uint64_t lost MR_GUARDED_BY(mutex) = 0;
  uint64_t lost_reported MR_GUARDED_BY(mutex) = 0;
  bool writing MR_GUARDED_BY(mutex) = false;
  bool stopping MR_GUARDED_BY(mutex) = false;
};

void LineWriter::State::run() {
  std::string piece;
  mutex.lock();
  for (;;) {
    writing = false;
    changed.notify_all();
    while (!stopping && queue.empty() && lost == lost_reported) changed.wait(mutex);
    if (stopping) break;
    writing = true;
    if (queue.empty()) {
      const uint64_t count = lost - std::exchange(lost_reported, lost);
      piece = options.lost_line ? options.lost_line(count) : std::string();
    } else if (queue.size() <= kPieceBytes) {
      piece = std::exchange(queue, std::string());
    } else {
      const size_t end = std::min(queue.find('\n', kPieceBytes), queue.size() - 1) + 1;
      piece = queue.substr(0, end);
      queue.erase(0, end);
    }
    mutex.unlock();
    write_all(fd.get(), piece);
    mutex.lock();
  }
  mutex.unlock();
}

LineWriter::LineWriter(Options options) : state_(std::make_shared<State>(std::move(options))) {
  start_thread("mr-log-lines", [state = state_] { state->run(); }).detach();
}

LineWriter::~LineWriter() {
  const MutexLock lock(state_->mutex);
  state_->stopping = true;
  state_->changed.notify_all();
}

void LineWriter::write(std::string line) {
  const MutexLock lock(state_->mutex);
  if (line.size() >
      state_->options.bytes_max - std::min(state_->queue.size(), state_->options.bytes_max)) {
    MR_COVERAGE("env: a line was dropped");
    ++state_->lost;
    return;
  }
  state_->queue += line;
  state_->changed.notify_all();
}

bool LineWriter::flush(int64_t timeout_ns) {
  const MutexLock lock(state_->mutex);
  const auto drained = [this]() MR_REQUIRES(state_->mutex) {
    return state_->queue.empty() && !state_->writing && state_->lost == state_->lost_reported;
  };
  return state_->changed.wait_for(state_->mutex, std::chrono::nanoseconds(timeout_ns), drained);
}

uint64_t LineWriter::lost() const {
  const MutexLock lock(state_->mutex);
  return state_->lost;
}

}  // namespace multiraft::env
