#include "etcd/port/relay.h"

#include <utility>

#include "base/lifetime.h"

namespace multiraft::etcd {
namespace {

std::string drain_request_frame() {
  // After the frame's header come the last stream and the error code, which are both zero.
  constexpr size_t kHeadBytes = 9;
  constexpr size_t kFieldBytes = 8;
  constexpr char kGoAwayType = 7;
  std::string frame(kHeadBytes + kFieldBytes, '\0');
  frame[2] = static_cast<char>(kFieldBytes + grpc::kDrainRequest.size());
  frame[3] = kGoAwayType;
  return frame.append(grpc::kDrainRequest);
}

}  // namespace

std::string relay_mark(GroupId group) {
  // Neither HTTP nor TLS begins with a zero.
  std::string mark("\0mrrelay", 8);
  for (int shift = 0; shift < 64; shift += 8) {
    mark.push_back(static_cast<char>(group.value >> shift & 0xff));
  }
  return mark;
}

Relay::Relay(GroupId group, std::unique_ptr<env::Stream> client, std::vector<std::string> hosts,
             Connect connect)
    : untried_hosts_(std::move(hosts)),
      connect_(std::move(connect)),
      client_(std::move(client)),
      unsent_(relay_mark(group)) {}

void Relay::start(std::string_view first, Task on_closed) {
  on_closed_ = std::move(on_closed);
  if (first.starts_with(grpc::kPrefaceStart)) frames_.emplace();
  queue_for_member(first);
  try_next_host();
}

void Relay::close(std::string_view) {
  if (std::exchange(is_closed_, true)) return;
  const auto self = shared_from_this();
  client_->close();
  if (member_) member_->close();
  if (on_closed_) std::exchange(on_closed_, nullptr)();
}

void Relay::drain() {
  if (is_closed_ || std::exchange(is_draining_, true) || !frames_) return;
  owes_drain_request_ = true;
  queue_for_member({});
  if (member_) copy_requests();
}

void Relay::try_next_host() {
  if (untried_hosts_.empty()) return close({});
  const std::string host = std::move(untried_hosts_.back());
  untried_hosts_.pop_back();
  connect_(host, if_alive(weak_from_this(), [this, host](Result<std::unique_ptr<env::Stream>> to) {
             if (is_closed_) return;
             if (!to) return try_next_host();
             host_ = host;
             member_ = std::move(*to);
             copy_requests();
             copy_responses();
           }));
}

void Relay::queue_for_member(std::string_view bytes) {
  if (owes_drain_request_) {
    const size_t before = frames_->skip_to_gap(bytes);
    unsent_.append(bytes.substr(0, before));
    bytes.remove_prefix(before);
    owes_drain_request_ = !frames_->is_at_gap();
    if (!owes_drain_request_) unsent_.append(drain_request_frame());
  }
  if (frames_) frames_->skip(bytes);
  unsent_.append(bytes);
}

/// Neither protocol continues after one side has closed.
void Relay::copy_requests() {
  if (!sending_.empty()) return;
  if (!unsent_.empty()) {
    sending_ = std::exchange(unsent_, {});
    const std::string_view bytes = sending_;
    return member_->write({&bytes, 1}, [this](const Status& status) {
      sending_.clear();
      status ? copy_requests() : close({});
    });
  }
  if (std::exchange(is_reading_client_, true)) return;
  client_->read_some(requests_, [this](const Result<size_t>& size) {
    is_reading_client_ = false;
    const bool is_next_request = !frames_ && std::exchange(has_response_, false);
    if (!size || *size == 0 || (is_draining_ && is_next_request)) return close({});
    queue_for_member({requests_.data(), *size});
    copy_requests();
  });
}

void Relay::copy_responses() {
  member_->read_some(answers_, [this](const Result<size_t>& size) {
    if (!size || *size == 0) return close({});
    has_response_ = true;
    const std::string_view bytes(answers_.data(), *size);
    client_->write({&bytes, 1},
                   [this](const Status& status) { status ? copy_responses() : close({}); });
  });
}

}  // namespace multiraft::etcd
