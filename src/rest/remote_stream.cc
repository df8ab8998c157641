#include "rest/remote_stream.h"

#include <utility>

#include "base/limits.h"
#include "client/endpoint.h"

namespace multiraft::rest {
namespace {

constexpr int64_t kStreamConnectNs = 2 * env::kSecond;
/// A watch sends a sign of life at least every 10 seconds.
constexpr client::Connection::Limits kStreamLimits{3 * env::kSecond, 12 * env::kSecond,
                                                   limits::kMiB};
constexpr size_t kUnreadBytesMax = limits::kMiB;

}  // namespace

RemoteStream::RemoteStream(env::Environment& env, env::Executor& executor, Options options,
                           std::shared_ptr<const void> place)
    : env_(env), executor_(executor), options_(std::move(options)), place_(std::move(place)) {
  executor_.post(if_alive(lifetime_, [this] { connect(); }));
}

void RemoteStream::connect() {
  const Result<client::Location> where = client::parse_location(options_.url);
  if (!where) return end(0);
  auto send = [this, where](Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream) return end(0);
    connection_ = std::make_unique<client::Connection>(env_, executor_, std::move(*stream),
                                                       where->address.to_string());
    client::Request request;
    request.target = where->target;
    connection_->exchange(
        request, [this](std::string_view bytes) { return receive(bytes); }, kStreamLimits,
        [this](const Result<client::Response>& response) { end(response ? response->status : 0); });
  };
  env_.network().connect(executor_, where->address, kStreamConnectNs,
                         if_alive(lifetime_, std::move(send)));
}

bool RemoteStream::receive(std::string_view bytes) {
  std::shared_ptr<const MemoryCharge> charge = MemoryCharge::take(options_.budget, bytes.size());
  if (!charge) return false;
  unread_.push_back({SharedBytes::copy_of(bytes), std::move(charge)});
  unread_bytes_ += bytes.size();
  if (options_.opened) std::exchange(options_.opened, nullptr)(200);
  options_.wake();
  return unread_bytes_ < kUnreadBytesMax;
}

void RemoteStream::end(int status) {
  ended_ = true;
  if (options_.opened) return std::exchange(options_.opened, nullptr)(status == 200 ? 0 : status);
  options_.wake();
}

http::BodyStream::State RemoteStream::next(size_t, bool, std::vector<http::BodyPiece>& pieces) {
  for (http::BodyPiece& piece : std::exchange(unread_, {})) pieces.push_back(std::move(piece));
  unread_bytes_ = 0;
  return ended_ ? State::kEnd : State::kOpen;
}

}  // namespace multiraft::rest
