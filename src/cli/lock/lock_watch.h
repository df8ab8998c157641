#pragma once
// Tells the holder of a lock, or a waiter, at once that the key was deleted or overwritten.
//
// It reads the key whenever a watch reports a change. It also reads the key every second, because
// the watch is silent if its node hangs or a proxy buffers it. Only a read decides, so
// the watch needs no position.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/session.h"
#include "client/caller.h"
#include "env/env.h"

namespace multiraft::cli {

enum class KeyChange { kNone, kDeleted, kOverwritten, kGroupDeleted, kClusterReplaced };

/// Works on a thread of its own. The destructor does not wait for the network.
class LockWatch {
 public:
  /// Both are called on that thread.
  struct Events {
    std::function<void(KeyChange)> on_change;  ///< At most once.
    std::function<void()> on_failed_read{};    ///< May be null.
  };

  /// Watches for `key` to differ from `value`. Nullopt stands for a key that does not exist.
  LockWatch(const Session& session, const std::string& key, std::optional<std::string> value,
            Events events);
  ~LockWatch();
  LockWatch(const LockWatch&) = delete;
  LockWatch& operator=(const LockWatch&) = delete;

 private:
  struct Reader {
    std::unique_ptr<client::Caller> caller;
    bool is_busy = false;
  };

  void start(client::Access access);
  void open_stream();
  void read_regularly();
  void read();
  void on_read(const Result<client::Response>& response);

  client::Request read_;
  client::Request watch_;
  const std::optional<std::string> value_;
  Events events_;
  env::Environment& env_;
  const std::unique_ptr<env::Executor> thread_;

  // -- Used on the thread. The callers are gone once the destructor has begun.
  std::unique_ptr<client::Caller> stream_;
  std::vector<Reader> readers_;    ///< Several, so that a read that hangs does not delay the next.
  bool is_read_outdated_ = false;  ///< A read was due while all readers were busy.
};

}  // namespace multiraft::cli
