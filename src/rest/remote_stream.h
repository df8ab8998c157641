#pragma once
// The endless body of another node's answer, such as a watch, on a connection of its own.

#include <memory>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "client/connection.h"
#include "env/env.h"
#include "http/body_stream.h"

namespace multiraft::rest {

/// Used on its executor's thread. The stream ends, possibly in the middle of an event, if the
/// connection breaks or if next() is not called often enough. The destructor closes the connection.
class RemoteStream final : public http::BodyStream {
 public:
  struct Options {
    std::string url;
    std::shared_ptr<MemoryBudget> budget;  ///< Counts the bytes that were received.
    /// Called once, with 200 when the body begins, another HTTP status, or 0 without an answer.
    /// Unless it is 200, it may destroy the stream.
    Callback<void(int status)> opened;
    Task wake;  ///< next() has news. Must not destroy the stream.
  };

  /// No callback comes before the constructor returns. `place` is held until the destructor.
  RemoteStream(env::Environment& env, env::Executor& executor, Options options,
               std::shared_ptr<const void> place);

  /// Returns all that has arrived.
  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override;

 private:
  void connect();
  bool receive(std::string_view bytes);
  void end(int status);

  env::Environment& env_;
  env::Executor& executor_;
  Options options_;
  const std::shared_ptr<const void> place_;
  std::unique_ptr<client::Connection> connection_;
  std::vector<http::BodyPiece> unread_;
  size_t unread_bytes_ = 0;
  bool ended_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::rest
