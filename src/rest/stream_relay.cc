#include "rest/stream_relay.h"

#include <memory>
#include <string>
#include <utility>

#include "rest/access/gate.h"
#include "rest/redirect.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

/// Owned by the forwarder until it has answered.
class StreamRelay : public std::enable_shared_from_this<StreamRelay> {
 public:
  StreamRelay(Forwarder& forwarder, http::ExchangePtr exchange, std::vector<std::string> urls)
      : forwarder_(forwarder), exchange_(std::move(exchange)), urls_(std::move(urls)) {}

  /// `last` is the answer if no member is left.
  void ask_next(const Result<client::Response>& last) {
    if (asked_ == urls_.size()) return answer(last);
    RemoteStream::Options options;
    options.url = urls_[asked_++];
    if (state_of(*exchange_).audit != nullptr) name_sender(*exchange_, options.request);
    // Later, because an answer to the client may destroy the stream that is calling.
    options.opened = [this](const Result<client::Response>& head) {
      forwarder_.after(0, if_alive(weak_from_this(), [this, head] { opened(head); }));
    };
    // Once the exchange owns the stream, it exists whenever this runs.
    options.wake = [exchange = &*exchange_, relay = weak_from_this()] {
      if (relay.expired()) exchange->resume();
    };
    stream_ = forwarder_.open_stream(*state_of(*exchange_).account, std::move(options));
    if (!stream_) answer(Status(StatusCode::kOverloaded, "too many streams are open"));
  }

 private:
  void opened(const Result<client::Response>& head) {
    const bool is_elsewhere = !head || head->status == 307 || head->status == 421;
    is_elsewhere && !exchange_->is_abandoned() ? ask_next(head) : answer(head);
  }

  void answer(const Result<client::Response>& head) {
    forwarder_.release(shared_from_this());
    if (exchange_->is_abandoned()) return;
    pass_on(*exchange_, head);
    if (head && head->status == 200) exchange_->response.stream = std::move(stream_);
    exchange_->finish();
  }

  Forwarder& forwarder_;
  const http::ExchangePtr exchange_;
  const std::vector<std::string> urls_;
  size_t asked_ = 0;
  std::unique_ptr<RemoteStream> stream_;
};

}  // namespace

void relay_stream(Forwarder& forwarder, http::ExchangePtr exchange,
                  const std::vector<service::MemberAddress>& members) {
  std::vector<std::string> urls =
      redirect_locations(members, exchange->target, exchange->host, exchange->local_address());
  const auto relay = std::make_shared<StreamRelay>(forwarder, std::move(exchange), std::move(urls));
  forwarder.hold(relay);
  relay->ask_next(Status(StatusCode::kUnavailable, "no address is known"));
}

}  // namespace multiraft::rest
