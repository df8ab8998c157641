#pragma once
// A network between simulated machines: streams with delays, links that are cut in one or both
// directions, connections that break, and datagrams that are lost. Deterministic for a seed.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/prng.h"
#include "env/sim/sim_environment.h"

namespace multiraft::env {

/// The range of times that data needs to arrive.
struct SimDelay {
  int64_t min_ns = 50 * kMicrosecond;
  int64_t max_ns = 200 * kMicrosecond;
};

/// The model:
/// - A machine is a host name; processes on it listen on ports. An address whose host is empty
///   means the machine itself.
/// - Within one stream bytes arrive in order, in the pieces they were written in; pieces of two
///   streams overtake each other as their delays say.
/// - A cut link delivers nothing in its direction, and keeps what is under way until it is mended,
///   as TCP does: connections survive. A new connection needs both directions and times out.
/// - A write is done when the bytes fit into the buffers; a receiver that does not read stops the
///   writer.
/// - The end of a process resets its connections: the other side's reads and writes fail, after
///   what was under way has arrived. Across a cut link it learns nothing until the link is mended.
///
/// - Datagrams have the delays of their link and overtake each other. A cut link swallows them, and
///   set_loss() says how many of the others are lost, or arrive twice.
///
/// Must outlive the environments that use its ports. Used on the scheduler's thread only.
class SimNetwork {
 public:
  SimNetwork(SimScheduler& scheduler, uint64_t seed);
  ~SimNetwork();
  SimNetwork(const SimNetwork&) = delete;
  SimNetwork& operator=(const SimNetwork&) = delete;

  /// Creates the network port of a machine, for its environment. One at a time per host.
  std::unique_ptr<SimNetworkPort> attach(const std::string& host);

  /// For all links.
  void set_delay(SimDelay delay) {
    default_delay_ = delay;
    delays_.clear();
  }
  /// For one direction between two machines, from now on.
  void set_delay(const std::string& from, const std::string& to, SimDelay delay);
  /// How many bytes one direction of a stream holds before the writer has to wait.
  void set_buffer_bytes(uint64_t bytes) { buffer_bytes_ = bytes; }
  /// Cuts or restores one direction.
  void set_cut(const std::string& from, const std::string& to, bool cut);
  void mend_all();
  /// The part of datagrams that are lost, from 0 to 1. The same part of the rest is sent again.
  void set_loss(double probability) { loss_ = probability; }
  /// Resets every connection between the two machines. Data that is under way is lost.
  void break_connections(const std::string& a, const std::string& b);
  /// `host` loses its connections to `other` and may open new ones, but data it has sent still
  /// arrives, perhaps after data on the new connections: late, and twice if it is sent again.
  void drop_connections(const std::string& host, const std::string& other);
  /// Sees the bytes of each write to a stream before they leave `host`, and may change them.
  using Tap = std::function<void(const std::string& host, std::span<char> bytes)>;
  void set_tap(Tap tap) { tap_ = std::move(tap); }

 private:
  class Port;
  class StreamImpl;
  class ListenerImpl;
  class DatagramsImpl;
  struct Connection;
  struct End;
  struct Accepting;
  struct Parcel;
  struct Mailbox;
  using Link = std::pair<std::string, std::string>;
  using Place = std::pair<std::string, uint16_t>;

  MonotonicTime now() const { return scheduler_.clock().now(); }
  int64_t draw_delay(const Link& link);
  void send(const std::shared_ptr<Connection>& connection, size_t from, Parcel parcel);
  void arrive(const std::shared_ptr<Connection>& connection, size_t from);
  void close(const std::shared_ptr<Connection>& connection, size_t side, bool reset);
  void serve_reader(const std::shared_ptr<Connection>& connection, size_t side);
  void serve_writer(const std::shared_ptr<Connection>& connection, size_t side);
  void connect(const std::string& from, SimExecutor& executor, const Address& address,
               int64_t timeout_ns, Callback<void(Result<std::unique_ptr<Stream>>)> done);
  void send_datagram(const Place& from, const Address& to, std::string_view bytes);
  void kill(const std::string& host);
  void forget_closed();

  SimScheduler& scheduler_;
  Prng random_;
  Prng loss_random_;  ///< Separate, so that datagrams do not change the behaviour of streams.
  double loss_ = 0;
  uint64_t buffer_bytes_ = 256 * limits::kKiB;
  SimExecutor world_;  ///< Its timers are the arrivals.
  Tap tap_;
  SimDelay default_delay_;
  std::map<Link, SimDelay> delays_;
  std::set<Link> cut_;
  std::map<Place, std::shared_ptr<Accepting>> listeners_;
  std::map<Place, std::shared_ptr<Mailbox>> mailboxes_;
  std::vector<std::shared_ptr<Connection>> connections_;
  uint16_t next_port_ = 40'000;
};

}  // namespace multiraft::env
