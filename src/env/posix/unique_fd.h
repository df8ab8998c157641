#pragma once
// An owned file descriptor.

#include <unistd.h>

#include <utility>

namespace multiraft::env {

/// Closes the descriptor when destroyed. -1 = none.
class UniqueFd {
 public:
  UniqueFd() = default;
  explicit UniqueFd(int fd) : fd_(fd) {}
  /// `close` takes the place of ::close(). Do not release() such a descriptor.
  UniqueFd(int fd, void (*close)(int)) : fd_(fd), close_(close) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)), close_(other.close_) {}
  UniqueFd& operator=(UniqueFd other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(close_, other.close_);
    return *this;
  }
  ~UniqueFd() {
    if (fd_ >= 0) close_(fd_);
  }

  int get() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
  void (*close_)(int) = [](int fd) { ::close(fd); };
};

}  // namespace multiraft::env
