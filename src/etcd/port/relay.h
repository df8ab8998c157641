#pragma once
// A connection whose bytes go to a member of the store, because this node has no replica.

#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/task.h"
#include "env/network.h"
#include "etcd/port/frame_tracker.h"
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
  /// Asks the member to drain an HTTP/2 connection. With HTTP/1.1, closes at the next request.
  void drain() override;
  /// The member in use. Empty while there is none yet.
  const std::string& host() const { return host_; }

 private:
  using Buffer = std::array<char, size_t{16} * 1024>;

  void try_next_host();
  void queue_for_member(std::string_view bytes);
  void copy_requests();
  void copy_responses();

  std::vector<std::string> untried_hosts_;
  Connect connect_;
  Task on_closed_;
  std::string host_;
  /// Half the size, because its bytes are copied before they are sent.
  std::array<char, sizeof(Buffer) / 2> requests_{};
  Buffer answers_{};
  const std::unique_ptr<env::Stream> client_;
  std::unique_ptr<env::Stream> member_;
  std::optional<FrameTracker> frames_;  ///< Set if the client speaks HTTP/2.
  std::string unsent_;                  ///< For the member.
  std::string sending_;                 ///< Not empty while a write to the member is in progress.
  bool is_reading_client_ = false;
  bool has_response_ = false;  ///< The member has sent something since the client last did.
  bool is_draining_ = false;
  bool owes_drain_request_ = false;
  bool is_closed_ = false;
};

}  // namespace multiraft::etcd
