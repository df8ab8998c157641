#pragma once
// Tells the holder of a lock at once that its key was deleted or overwritten.
//
// It reads the key whenever a watch reports a change. It also reads the key every second, because
// the watch is silent if its node hangs or a proxy buffers it. Only a read decides.

#include <functional>
#include <memory>
#include <string>

#include "cli/session.h"
#include "client/caller.h"
#include "env/env.h"

namespace multiraft::cli {

/// Works on a thread of its own. The destructor does not wait for the network.
class LockWatch {
 public:
  /// Calls `on_lost` at most once, on that thread, when `key` no longer has `value`.
  static Result<std::unique_ptr<LockWatch>> start(const Session& session, const std::string& key,
                                                  std::string value, std::function<void()> on_lost);
  ~LockWatch();
  LockWatch(const LockWatch&) = delete;
  LockWatch& operator=(const LockWatch&) = delete;

 private:
  LockWatch() = default;
  void open_stream();
  void read_regularly();
  void read();
  bool shows_loss(const client::Response& response) const;

  std::string read_target_;
  std::string watch_target_;
  std::string value_;
  std::function<void()> on_lost_;
  std::unique_ptr<env::Environment> env_;
  std::unique_ptr<env::Executor> thread_;

  // -- Used on the thread. The callers are null once the destructor has begun.
  std::unique_ptr<client::Caller> stream_;
  std::unique_ptr<client::Caller> reader_;
  bool is_reading_ = false;
  bool is_read_outdated_ = false;  ///< The key may have changed since the current read began.
};

}  // namespace multiraft::cli
