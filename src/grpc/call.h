#pragma once
// One remote call as its server sees it, whatever carries it: HTTP/2, a gateway or a simulation.
//
//   transport --start(call)--> Service          the service returns a handler
//   transport --on_message, on_half_close, on_window, on_end--> CallHandler
//   handler   --send, finish, set_reading--> Call
//
// Everything happens on one executor. No method of Call ever calls the handler or the service, so
// a handler may use any call at any time, also while it iterates over others.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/memory_budget.h"
#include "env/clock.h"

namespace multiraft::grpc {

/// gRPC's status codes, with their numbers on the wire.
enum class Code : uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

/// Describes a message that is sent in pieces.
struct PiecePlan {
  size_t message_bytes = 0;
  size_t piece_bytes_max = 0;
  size_t handler_bytes = 0;  ///< The memory that the handler holds meanwhile, besides the pieces.
};

/// The largest request that a service accepts.
struct RequestBounds {
  size_t message_bytes = size_t{2} << 20;  ///< Before and after decompression.
  size_t json_bytes = size_t{3} << 20;     ///< For a gateway.
};

/// May be kept for any time. After its end, send(), finish() and set_reading() do nothing.
class Call {
 public:
  virtual ~Call() = default;

  /// "/package.Service/Method".
  virtual std::string_view method() const = 0;
  /// The value that the client has sent for `name`, which is in lower case; or empty.
  /// The metadata are freed when the call has ended.
  virtual std::string_view metadata(std::string_view name) const = 0;
  /// At this time the transport ends the call with kDeadlineExceeded. Handlers need no timer.
  virtual std::optional<env::MonotonicTime> deadline() const = 0;
  /// True after finish(), a cancellation, the deadline or the loss of the connection.
  virtual bool has_ended() const = 0;

  /// Queues one encoded message, with or without window. If the node has no memory for it, the call
  /// ends with kResourceExhausted.
  virtual void send(std::string message) = 0;
  /// Announces the only message of the call. Each later send() then queues a piece of it, and needs
  /// window. A piece ends after a field, or after the tag and length of a nested message.
  ///
  /// All memory is reserved now; without it the call ends with kUnavailable. If the call ends
  /// within the message, the client will retry, so the call must not have changed anything.
  virtual void begin_pieces(const PiecePlan& plan) = 0;
  /// False while the client has not taken enough of the earlier messages, and after the end. A
  /// handler that sends without end must then wait for CallHandler::on_window().
  virtual bool has_window() const = 0;
  /// False if send() would find no memory for such a message now, but may find it later.
  virtual bool has_memory_for(size_t /*bytes*/) const { return true; }
  /// The budget of the call's buffers, to which a handler may charge a large request. May be null.
  virtual std::shared_ptr<MemoryBudget> budget() const { return nullptr; }
  /// Ends the call after the messages that are queued.
  virtual void finish(Code code, std::string_view text) = 0;
  /// While false, no message and no half-close is delivered, and the client is slowed down. The
  /// same holds without window, so a client that does not read cannot pile up answers.
  virtual void set_reading(bool is_reading) = 0;
};

/// The server's side of one call. The transport keeps it until after on_end().
class CallHandler {
 public:
  virtual ~CallHandler() = default;

  /// One whole message, valid during the call. Never after the end.
  virtual void on_message(std::string_view message) = 0;
  /// The client will send no more. Never after the end.
  virtual void on_half_close() = 0;
  /// Call::has_window() was false after a send(), and is true again.
  virtual void on_window() {}
  /// The last call, exactly once, however the call has ended. After finish() it comes soon, but not
  /// from within.
  virtual void on_end() {}
};

/// Answers the calls of one port.
class Service {
 public:
  virtual ~Service() = default;

  /// May send and finish at once. Returns null only if it has finished the call.
  virtual std::shared_ptr<CallHandler> start(std::shared_ptr<Call> call) = 0;

  /// False while clients should prefer another server. Health checks report it.
  virtual bool is_serving() const { return true; }
  /// True if other servers should take its clients, because it is about to go away or is behind.
  virtual bool hands_over() const { return false; }
  /// True while it does not know yet whether it can serve its clients or should hand them over.
  virtual bool is_starting() const { return false; }
  /// Transports ask for each request, so a change also reaches open connections.
  virtual RequestBounds request_bounds() const { return {}; }
  /// A rate limit in front of the service has refused one of its calls.
  virtual void on_rate_limited() {}
};

}  // namespace multiraft::grpc
