#pragma once
// The long body of another node's answer, on a connection of its own.

#include <memory>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "client/connection.h"
#include "env/env.h"
#include "http/body_stream.h"

namespace multiraft::rest {

/// Used on its executor's thread. It stops reading while next() is not called, so it holds little
/// memory, and the other node slows down. The destructor closes the connection.
class RemoteStream final : public http::BodyStream {
 public:
  struct Options {
    std::string url;
    client::Request request;  ///< Its target is taken from `url`.
    /// Called once: with the head of a 200 when its body begins, or with whatever came instead.
    /// Only in the second case it may destroy the stream.
    Callback<void(const Result<client::Response>&)> opened;
    int64_t connect_limit_ns = 0;  ///< Forwarder::open_stream() sets it.
    Task wake;                     ///< next() has news. Must not destroy the stream.
  };

  /// No callback comes before the constructor returns. `place` is held until the destructor.
  RemoteStream(env::Environment& env, env::Executor& executor, Options options,
               std::shared_ptr<const void> place);

  /// Returns all that has arrived. kBroken comes after the last of it.
  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override;

 private:
  void connect();
  void receive(std::string_view bytes);
  void end(const Result<client::Response>& response);

  env::Environment& env_;
  env::Executor& executor_;
  Options options_;
  const std::shared_ptr<const void> place_;
  std::unique_ptr<client::Connection> connection_;
  std::string unread_;
  State state_ = State::kOpen;
  Lifetime lifetime_;
};

}  // namespace multiraft::rest
