#pragma once
// Communication between nodes: one connection per (worker, node) for batches with the messages of
// all groups, and separate connections for snapshots.
//
// While a connection lives, messages from one worker to one node arrive at most once and in
// order. When it breaks, queued messages are lost; Raft repeats what it needs. Every queue has a
// limit.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/task.h"
#include "env/env.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "nodes/contact_table.h"
#include "wire/boot_record.h"
#include "wire/messages.h"

namespace multiraft::nodes {
class NodeTable;
}

namespace multiraft::transport {

/// How this node identifies itself. Sent in every handshake and checked by the other side.
struct Identity {
  ClusterId cluster;  ///< 0: not a member yet; may only send kJoin requests.
  NodeId node;
  uint64_t incarnation = 0;  ///< Random for each process: shows whether a node was restarted.
  StateDirId state = {};     ///< The state directory's id. Empty: no check for a rollback.
  uint64_t boot_count = 0;   ///< How often this state directory was started, including this time.
  /// The newest cluster version that the state directory has seen, or 0. It is not sent.
  uint32_t cluster_version = 0;
};

/// Another node has refused this one, with good reason: this state directory is an older copy, or
/// the disk has lost durable data (docs/adr/0010-state-rollback.md).
struct StateRollback {
  NodeId teller;
  env::Address address;    ///< Address of the node that refused.
  wire::BootRecord known;  ///< What it knows about this node.
  std::string text;        ///< For the log.
};

/// One process of a node. After a restart the node has another process, with another incarnation.
struct Process {
  NodeId node;
  uint64_t incarnation = 0;
  friend bool operator==(const Process&, const Process&) = default;
};

/// The addresses of a node, and its identity.
struct NodeLocation {
  /// Tried in turn, best first; at least one.
  std::vector<env::Address> addresses;
  /// Id of its state directory, according to the registry. Empty: unknown, accept any.
  StateDirId state = {};
  friend bool operator==(const NodeLocation&, const NodeLocation&) = default;
};

/// The target of a call: whatever node has this address, or only this particular node there.
struct Callee {
  // NOLINTNEXTLINE(google-explicit-constructor): an address alone is a valid target.
  Callee(env::Address where, NodeId who = {}) : address(std::move(where)), node(who) {}
  env::Address address;
  NodeId node;
};

/// A node that was refused because this node does not know it.
struct UnknownCaller {
  NodeId node;
  std::string remote_address;  ///< The address its connection came from.
  /// It believes that this node belongs to its cluster, which is another one.
  bool other_cluster = false;
};

/// Receives everything that arrives for one worker, on its executor's thread.
class Receiver {
 public:
  virtual ~Receiver() = default;
  /// Called for each message of a frame, followed by one call of on_batch_end().
  virtual void on_message(NodeId from, wire::GroupMessage message) = 0;
  virtual void on_request(const Process& from, wire::Request request) = 0;
  virtual void on_response(NodeId from, wire::Response response) = 0;
  virtual void on_pulse(NodeId /*from*/, const wire::Pulse& /*pulse*/) {}
  virtual void on_batch_end(NodeId from) = 0;
  /// The connection to a node broke or could not be made. Messages may be lost, and requests
  /// without a response have an unknown outcome. Called for each failed attempt.
  virtual void on_disconnected(NodeId node, bool ever_connected) = 0;
  /// Up to where the worker's log is durable. Asked for each batch that is sent: whoever receives a
  /// promise also learns which log contains it. 0: do not announce it.
  virtual uint64_t durable_sequence() { return 0; }
};

/// The transport of one worker. All calls on that worker's thread.
class WorkerTransport {
 public:
  virtual ~WorkerTransport() = default;
  /// Queues a message. False: it will not be sent (no address, or the queue is full).
  virtual bool send(NodeId to, const wire::GroupMessage& message) = 0;
  /// The id must be below 2^63 and differ from earlier ones. kUnavailable: no address. kOverloaded:
  /// too many bytes are waiting, or a write would wait longer than
  /// TransportOptions::request_wait_max_ns. After an error nothing will be sent.
  virtual Status send(NodeId to, wire::Request request) = 0;
  /// Cancels a request. True: its sending had not begun and never will, so it certainly has no
  /// effect at the other node.
  virtual bool take_back(NodeId to, uint64_t request_id) = 0;
  /// Answers the process that sent the request. If its node has restarted meanwhile, the new
  /// process ignores the answer. A request that came by call() is recognized by its id, because its
  /// sender may have no address; its answer is sent at once.
  virtual bool send(const Process& to, wire::Response response) = 0;
  /// Opens the connection to the node before anything is sent, unless it is open or being retried.
  virtual void connect(NodeId to) = 0;
  /// True if what is sent now needs no new connection.
  virtual bool is_ready(NodeId to) const = 0;
  /// True if the connection does not keep up with what is queued for it.
  virtual bool is_congested(NodeId to) const = 0;
  /// Queues a pulse for every known node, ahead of bulk data.
  virtual void send_to_all(const wire::Pulse& pulse) = 0;
  /// Ends the turn: sends one batch to each node for which something is queued. If a write to a
  /// node is under way, its next batch waits and collects more.
  virtual void flush() = 0;
};

/// Provides the chunks of a snapshot to send. Called on the snapshot thread.
class ChunkSource {
 public:
  virtual ~ChunkSource() = default;
  virtual Status next(size_t bytes_target, std::string& chunk) = 0;  ///< Empty at the end.
};
/// Receives chunks on the snapshot thread. Destruction without finish() discards them.
class ChunkSink {
 public:
  virtual ~ChunkSink() = default;
  virtual Status append(std::string_view chunk) = 0;
  /// All chunks have arrived intact. Call `done` on the snapshot thread, now or later; its status
  /// is reported to the sender. The sink is destroyed as soon as this method returns.
  virtual void finish(Callback<void(Status)> done) = 0;
};
class SnapshotReceiver {
 public:
  virtual ~SnapshotReceiver() = default;
  /// On the snapshot thread; `done` is called there, now or later. An error refuses the snapshot;
  /// its text is sent to the sender. One call per stream, however often its connection breaks.
  virtual void on_snapshot(NodeId from, const wire::SnapshotHeader& header,
                           Callback<void(Result<std::unique_ptr<ChunkSink>>)> done) = 0;
};

/// Refused and broken connections and unreachable nodes are written to the event log, each problem
/// once until it changes.
struct TransportOptions {
  Identity identity;
  /// The address of the Raft port. Port 0 uses any free port (Transport::port()).
  env::Address listen;
  /// The address at which other nodes reach this one; sent in every handshake. It differs from
  /// `listen` if that means all interfaces, or if addresses are translated on the way. If it is
  /// wrong, this node reaches the others, but none of them reaches it.
  std::string raft_address;
  std::vector<env::Executor*> workers;            ///< One WorkerTransport each.
  std::vector<Receiver*> receivers;               ///< In the order of workers.
  SnapshotReceiver* snapshot_receiver = nullptr;  ///< Null: snapshots are refused.
  env::Executor* snapshot_executor = nullptr;     ///< For sources and sinks, which may block.

  // -- Making connections.

  /// For connecting, and again for the handshake. Three times the longest round trip to a connected
  /// node is added. A round trip can only be measured on a connection, so this alone must suffice
  /// for the first one, or a distant node is never reached.
  int64_t connect_timeout_ns = 1'000 * env::kMillisecond;
  /// Pauses between attempts double from 20 ms up to this. A higher value means fewer attempts at a
  /// dead node, but its return is noticed later, unless it connects by itself.
  int64_t reconnect_backoff_max_ns = 500 * env::kMillisecond;

  // -- Limits on who connects to this node.

  /// Time limit for sending a hello and for receiving the answer. It is fixed, because the sender
  /// and its distance are not known yet.
  int64_t handshake_timeout_ns = 5 * env::kSecond;
  /// Limit for unfinished handshakes, and the same for callers that wait for an answer. One address
  /// may have a quarter of them. If all are taken, the one that has been silent longest is closed.
  size_t handshakes_max = 1024;
  /// Limit for all connections that others open, including members. Above it a new one is closed at
  /// once, unless an unfinished handshake can be closed instead. Must be at least nodes times
  /// workers, or members are locked out.
  size_t connections_max = 8192;

  // -- Queues.

  /// Limit for all queues of a worker together; above it send() refuses. Heartbeats, votes and
  /// short answers have the same limit again for themselves. This much memory is used if a node
  /// does not accept what is sent to it.
  size_t send_queue_bytes_max = 128 * limits::kMiB;
  /// A forwarded write that would wait in the queue for longer is refused at once, so that its
  /// client can try elsewhere. If this is longer than clients wait, they get no answer instead. It
  /// therefore does not grow with the round trip.
  int64_t request_wait_max_ns = 1 * env::kSecond;

  // -- Signs of life.

  /// If a node accepts no data for this long, the connection is replaced. After a network failure
  /// a new connection works within a second, while TCP may retry an old one only after a minute.
  /// If this is shorter than the longest pause of a healthy node, connections break for no
  /// reason. Twice the longest round trip is added.
  int64_t peer_silence_max_ns = 3 * env::kSecond;
  /// How often each known node gets a sign of life, so that both sides notice a failure even if
  /// they have nothing to send. 0: never.
  int64_t keepalive_ns = 1 * env::kSecond;

  // -- Snapshots.

  /// A stream without progress for this long counts as broken. Must be longer than the receiver's
  /// disk may need for one chunk, beside which a round trip is negligible.
  int64_t snapshot_silence_max_ns = 60 * env::kSecond;
  /// A broken stream can be resumed on another connection within this time. Until then both sides
  /// keep what they have: the sender its view of the state, the receiver its chunks.
  int64_t snapshot_resume_max_ns = limits::kSnapshotResumeSeconds * env::kSecond;
  /// Rate limit for all snapshots that this node sends, before compression. 0: no limit, which
  /// takes disk and network from clients' writes.
  uint64_t snapshot_bytes_per_second = 0;

  // -- What nodes know about each other's past (docs/adr/0010-state-rollback.md).

  /// For each log, up to where it was recovered at the start. If there is one, all workers use it.
  std::vector<uint64_t> recovered;
  /// The result of Transport::boots() that an earlier process of this node has saved.
  std::vector<wire::BootRecord> boots;

  // -- Notifications. May come on any thread. May be empty.

  /// boots() has changed and should be saved. Not called if only logs have grown.
  std::function<void()> on_boots_changed;
  /// A known node has connected and announced an address that is new.
  std::function<void(NodeId, const env::Address&)> on_address;
  /// An unknown node was refused. Not called for every repetition.
  std::function<void(const UnknownCaller&)> on_unknown_caller;
  /// Another node refuses this one because its state is too old. Called for every refusal.
  std::function<void(const StateRollback&)> on_state_rollback;
};

struct TransportStats {
  uint64_t frames_sent = 0, frames_received = 0, bytes_sent = 0, bytes_received = 0;
  uint64_t messages_sent = 0, messages_received = 0, messages_dropped = 0;
  uint64_t frames_rejected = 0;      ///< Invalid, too large, wrong checksum or version.
  uint64_t connections_refused = 0;  ///< Handshakes of unknown nodes.
  uint64_t queued_bytes = 0;         ///< In all send queues at present.
  // -- Snapshots. Sizes are those of the uncompressed contents.
  uint64_t snapshots_sending = 0, snapshots_receiving = 0;  ///< At present, with broken ones.
  uint64_t snapshots_resumed = 0;    ///< Own connections that continued a broken stream.
  uint64_t snapshots_refused = 0;    ///< Not wanted here, or no space for them.
  uint64_t snapshots_abandoned = 0;  ///< Began to arrive, but failed.
  uint64_t snapshot_chunks_sent = 0, snapshot_chunks_resent = 0;
  uint64_t snapshot_bytes_sent = 0, snapshot_bytes_received = 0;
};

/// True if a call failed because the address is that of the calling node itself.
bool leads_back(const Status& status);
/// True if a call failed because the node at the address belongs to another cluster.
bool is_other_cluster(const Status& status);

class Transport {
 public:
  virtual ~Transport() = default;

  /// Opens the Raft port. An error is meant for whoever has started the program.
  static Result<std::unique_ptr<Transport>> start(TransportOptions options, env::Environment& env);

  virtual WorkerTransport& worker(uint32_t index) = 0;
  virtual uint16_t port() const = 0;
  /// Adds a node of the cluster or changes its addresses; connections to other addresses of
  /// it are closed. Only nodes added here may connect for messages and snapshots. Any
  /// thread.
  virtual void set_node(NodeId node, const NodeLocation& location) = 0;
  void set_address(NodeId node, const env::Address& address) { set_node(node, {{address}}); }
  /// Closes all connections from and to the node and allows no new ones. Any thread.
  virtual void forget(NodeId node) = 0;
  /// Sets the cluster once it is known (after a join), for all later handshakes. Any thread.
  virtual void set_cluster(ClusterId cluster) = 0;
  /// `done` runs on the given executor, with the result of the receiver's finish(). Any thread.
  virtual void send_snapshot(NodeId to, const wire::SnapshotHeader& header,
                             std::unique_ptr<ChunkSource> source, env::Executor& executor,
                             Callback<void(Status)> done) = 0;
  /// Sends one request to an address, on a connection of its own. A node that is not a member yet
  /// uses this to join. Runs on `executor`, and so does `done`.
  virtual void call(const Callee& callee, wire::Request request, int64_t timeout_ns,
                    env::Executor& executor, Callback<void(Result<wire::Response>)> done) = 0;
  /// What is known about other nodes' state directories. Any thread.
  virtual std::vector<wire::BootRecord> boots() const { return {}; }
  /// Whether the node is alive, as far as this process can see. Any thread; cheap. A live node with
  /// an address is heard from at least every TransportOptions::keepalive_ns.
  virtual nodes::Contact contact(NodeId) const { return {}; }
  /// Everything this process knows about other nodes, for code that adds to it or uses it for
  /// routing. Lives as long as the transport. Any thread.
  virtual nodes::NodeTable& nodes() = 0;
  virtual TransportStats stats() const = 0;
  /// Closes everything. Call it before the executors stop, and not on a worker's thread.
  virtual void stop() = 0;
};

}  // namespace multiraft::transport
