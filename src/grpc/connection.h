#pragma once
// The server's side of an HTTP/2 connection that carries gRPC calls.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/task.h"
#include "env/network.h"
#include "grpc/served_call.h"

namespace multiraft::grpc {

/// How the preface of an HTTP/2 client begins. No request of HTTP/1.1 does.
inline constexpr std::string_view kPrefaceStart = "PRI ";
inline constexpr uint32_t kStreamsPerConnectionMax = 10'000;
/// What a connection costs without calls and large buffers, which it claims itself.
inline constexpr size_t kConnectionBytes = 48 * 1024;

/// A proxy asks the server to drain a connection by sending a GOAWAY frame with this debug data.
inline constexpr std::string_view kDrainRequest = "drain";

/// Says which calls a draining connection ends at once, because they may never finish.
struct DrainRule {
  bool (*is_open_ended)(std::string_view method) = [](std::string_view) { return false; };
  std::string_view text;  ///< Static text, which those calls get with kUnavailable.
};

/// A client's connection. Belongs to the executor of its stream. Must be closed before it is
/// dropped, by close() or by itself.
class Connection {
 public:
  virtual ~Connection() = default;

  /// `first`: the bytes that were read from the stream already. `on_closed` is called once, when
  /// the connection has closed for any reason, perhaps from within. It may drop the connection.
  virtual void start(std::string_view first, Task on_closed) = 0;
  /// Ends all calls with kUnavailable and `text`, sends what can be sent at once, and closes.
  /// Afterwards neither the service nor a handler is called. Idempotent.
  virtual void close(std::string_view text) = 0;
  /// Tells the client to make new calls elsewhere, and closes when the running calls have their
  /// responses, perhaps from within. The caller sets the time limit. Idempotent.
  virtual void drain() { close({}); }
};

std::shared_ptr<Connection> make_connection(CallContext context,
                                            std::unique_ptr<env::Stream> stream,
                                            DrainRule drain_rule = {});

}  // namespace multiraft::grpc
