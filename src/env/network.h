#pragma once
// Byte streams and datagrams between processes: TCP and UDP on Linux.

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/task.h"
#include "env/executor.h"
#include "multiraft/status.h"

namespace multiraft::env {

/// HOST:PORT, or :PORT, which means all interfaces when listening and localhost when connecting.
/// IPv6 hosts are in brackets. Names are resolved when the address is used.
struct Address {
  std::string host;  ///< Empty for ":PORT".
  uint16_t port = 0;

  /// kInvalidArgument says what is wrong, in words for the command line.
  static Result<Address> parse(std::string_view text);
  std::string to_string() const;
  friend bool operator==(const Address&, const Address&) = default;
};

/// A connected byte stream. Belongs to one executor: all calls are made on its thread, and all
/// callbacks come there, after the call. At most one read and one write at a time. Closing or
/// destroying the stream cancels both: their callbacks are dropped without being called.
class Stream {
 public:
  virtual ~Stream() = default;

  /// Reads at least one byte into `buffer`, which must stay valid until then. 0 bytes: the other
  /// side has closed. After an error the stream is unusable.
  virtual void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) = 0;
  /// Writes all parts, in order; they must stay valid until `done`. Tries to write
  /// immediately. After an error the stream is unusable, and any part of the data may have
  /// been sent.
  virtual void write(std::span<const std::string_view> parts, Callback<void(Status)> done) = 0;
  /// Ends the stream after everything written so far, like a server that closes after its answer.
  virtual void shutdown_write() = 0;
  virtual void close() = 0;
  /// The stream carries heartbeats, so its executor serves it without first serving all other
  /// streams that are ready. It lasts until move_to().
  virtual void prioritize() = 0;

  virtual std::string local_address() const = 0;
  virtual std::string remote_address() const = 0;
  /// Moves the stream to another executor. No read or write may be under way. This object is
  /// unusable afterwards; `ready` gets the new one, on the other executor's thread.
  virtual void move_to(Executor& other, Callback<void(std::unique_ptr<Stream>)> ready) = 0;
};

/// Accepts connections on its executor's thread until it is closed or destroyed.
class Listener {
 public:
  virtual ~Listener() = default;
  /// The actual port, also if port 0 was requested.
  virtual uint16_t port() const = 0;
  virtual void close() = 0;
};

/// A port for datagrams. A datagram arrives complete, but perhaps late, twice, in another order or
/// never. Belongs to one executor: all calls are made on its thread, which also receives what
/// arrives.
class DatagramSocket {
 public:
  virtual ~DatagramSocket() = default;
  /// The actual port, also if port 0 was requested.
  virtual uint16_t port() const = 0;
  /// Never blocks; a datagram that cannot be sent now is dropped. If the host is a name, it is
  /// looked up first.
  virtual void send(const Address& to, std::string_view bytes) = 0;
  /// After this nothing is reported any more.
  virtual void close() = 0;
};

/// `bytes` are valid during the call. `from` has a numeric host and can be used for an answer.
using OnDatagram = Callback<void(const Address& from, std::string_view bytes)>;

class Network {
 public:
  virtual ~Network() = default;

  /// Binds and listens at once; an error names the address and the reason (in use, no permission).
  /// `on_accept` is called for every connection. If file descriptors run out, accepting pauses.
  virtual Result<std::unique_ptr<Listener>> listen(
      Executor& executor, const Address& address,
      Callback<void(std::unique_ptr<Stream>)> on_accept) = 0;
  /// Only on the executor's thread. Resolves the name and connects, within `timeout_ns`.
  virtual void connect(Executor& executor, const Address& address, int64_t timeout_ns,
                       Callback<void(Result<std::unique_ptr<Stream>>)> done) = 0;
  /// Binds at once, on any thread; errors as for listen(). kUnavailable if the network has no
  /// datagrams.
  virtual Result<std::unique_ptr<DatagramSocket>> bind_datagrams(Executor&, const Address& address,
                                                                 OnDatagram) {
    return Status(StatusCode::kUnavailable,
                  "bind " + address.to_string() + ": this network has no datagrams");
  }
  /// False if this network serves only its own machine, and `accepted` comes from another one. The
  /// listener still hands out such a stream, so that its protocol can tell the sender why it is
  /// refused; every protocol must ask. Datagrams from other machines are dropped. Any thread.
  virtual bool admits(const Stream& /*accepted*/) const { return true; }
  /// The same for the numeric address of a client that a proxy has named.
  virtual bool admits_host(std::string_view /*host*/) const { return true; }
};

}  // namespace multiraft::env
