#pragma once
// A connection whose bytes go to a member of the store, because this node has no replica.

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/task.h"
#include "env/network.h"
#include "grpc/connection.h"
#include "multiraft/types.h"

namespace multiraft::etcd {

/// What a relayed connection begins with, so that it is not relayed again. It names the group,
/// because two nodes may disagree for a moment about whose port this is. It proves nothing.
std::string relay_mark(GroupId group);

class Relay final : public grpc::Connection, public std::enable_shared_from_this<Relay> {
 public:
  using OnConnected = Callback<void(Result<std::unique_ptr<env::Stream>>)>;
  using Connect = Callback<void(const std::string& host, OnConnected)>;

  /// Tries `hosts` from the last to the first, until one accepts.
  Relay(GroupId group, std::unique_ptr<env::Stream> client, std::vector<std::string> hosts,
        Connect connect);

  void start(std::string_view first, Task on_closed) override;
  void close(std::string_view text) override;
  /// The member in use. Empty while there is none yet.
  const std::string& host() const { return host_; }

 private:
  using Buffer = std::array<char, size_t{16} * 1024>;

  void try_next_host();
  void copy(env::Stream& from, env::Stream& to, Buffer& buffer);
  void forward(std::string_view bytes, env::Stream& from, env::Stream& to, Buffer& buffer);

  std::vector<std::string> untried_hosts_;
  Connect connect_;
  Task on_closed_;
  std::string host_;
  std::string first_;
  Buffer requests_{};
  Buffer answers_{};
  const std::unique_ptr<env::Stream> client_;
  std::unique_ptr<env::Stream> member_;
  bool is_closed_ = false;
};

}  // namespace multiraft::etcd
