#include "etcd/port/relay.h"

#include <utility>

#include "base/lifetime.h"

namespace multiraft::etcd {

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
      first_(relay_mark(group)),
      client_(std::move(client)) {}

void Relay::start(std::string_view first, Task on_closed) {
  on_closed_ = std::move(on_closed);
  first_.append(first);
  try_next_host();
}

void Relay::close(std::string_view) {
  if (std::exchange(is_closed_, true)) return;
  const auto self = shared_from_this();
  client_->close();
  if (member_) member_->close();
  if (on_closed_) std::exchange(on_closed_, nullptr)();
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
             forward(first_, *client_, *member_, requests_);
             copy(*member_, *client_, answers_);
           }));
}

/// Neither protocol goes on after one side has closed.
void Relay::copy(env::Stream& from, env::Stream& to, Buffer& buffer) {
  from.read_some(buffer, [this, &from, &to, &buffer](const Result<size_t>& size) {
    if (!size || *size == 0) return close({});
    forward({buffer.data(), *size}, from, to, buffer);
  });
}

void Relay::forward(std::string_view bytes, env::Stream& from, env::Stream& to, Buffer& buffer) {
  to.write({&bytes, 1}, [this, &from, &to, &buffer](const Status& status) {
    status ? copy(from, to, buffer) : close({});
  });
}

}  // namespace multiraft::etcd
