#include "rest/remote_stream.h"

#include <utility>

#include "base/limits.h"
#include "client/endpoint.h"

namespace multiraft::rest {
namespace {

/// A backup waits for a leader first.
constexpr client::Connection::Limits kStreamLimits{10 * env::kSecond, 12 * env::kSecond,
                                                   limits::kMiB};
constexpr size_t kUnreadBytesMax = 64 * limits::kKiB;

}  // namespace

RemoteStream::RemoteStream(env::Environment& env, env::Executor& executor, Options options,
                           std::shared_ptr<const void> place)
    : env_(env), executor_(executor), options_(std::move(options)), place_(std::move(place)) {
  executor_.post(if_alive(lifetime_, [this] { connect(); }));
}

void RemoteStream::connect() {
  const Result<client::Location> where = client::parse_location(options_.url);
  if (!where) return end(Status(StatusCode::kUnavailable, where.status().message()));
  auto send = [this, where](Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream) return end(Status(StatusCode::kUnavailable, stream.status().message()));
    connection_ = std::make_unique<client::Connection>(env_, executor_, std::move(*stream),
                                                       where->address.to_string());
    client::Request& request = options_.request;
    request.target = where->target;
    connection_->exchange(
        request,
        [this](std::string_view bytes) {
          receive(bytes);
          return true;
        },
        kStreamLimits, [this](const Result<client::Response>& response) { end(response); });
  };
  env_.network().connect(executor_, where->address, options_.connect_limit_ns,
                         if_alive(lifetime_, std::move(send)));
}

void RemoteStream::receive(std::string_view bytes) {
  unread_.append(bytes);
  if (unread_.size() >= kUnreadBytesMax) connection_->pause();
  if (options_.opened) std::exchange(options_.opened, nullptr)(connection_->head());
  options_.wake();
}

void RemoteStream::end(const Result<client::Response>& response) {
  state_ = response && response->status == 200 ? State::kEnd : State::kBroken;
  if (options_.opened) return std::exchange(options_.opened, nullptr)(response);
  options_.wake();
}

http::BodyStream::State RemoteStream::next(size_t, bool closing,
                                           std::vector<http::BodyPiece>& pieces) {
  if (closing) return State::kBroken;
  if (unread_.empty()) return state_;
  pieces.push_back({SharedBytes::copy_of(std::exchange(unread_, {})), nullptr});
  connection_->resume();
  if (state_ != State::kOpen) executor_.post(if_alive(lifetime_, [this] { options_.wake(); }));
  return State::kOpen;
}

}  // namespace multiraft::rest
