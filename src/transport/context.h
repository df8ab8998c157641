#pragma once
// What all parts of a transport share: identity, options, environment and counters.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/cluster_version.h"
#include "base/counter.h"
#include "env/env.h"
#include "nodes/node_table.h"
#include "transport/transport.h"
#include "wire/handshake.h"

namespace multiraft::transport {

// A phrase in texts of refusals, by which the other side recognizes this reason.
inline constexpr std::string_view kOtherCluster = "belongs to another cluster";
inline constexpr std::string_view kLeadsBack = "the address leads back";

struct alignas(64) Counters {
  Counter frames_sent, frames_received, bytes_sent, bytes_received;
  Counter messages_sent, messages_received, messages_dropped;
  Counter frames_rejected, connections_refused;
  Counter queued_bytes;
  Counter snapshots_sending, snapshots_receiving;
  Counter snapshots_resumed, snapshots_refused, snapshots_abandoned;
  Counter snapshot_chunks_sent, snapshot_chunks_resent;
  Counter snapshot_bytes_sent, snapshot_bytes_received;

  void add_to(TransportStats& stats) const {
    stats.frames_sent += frames_sent.value();
    stats.frames_received += frames_received.value();
    stats.bytes_sent += bytes_sent.value();
    stats.bytes_received += bytes_received.value();
    stats.messages_sent += messages_sent.value();
    stats.messages_received += messages_received.value();
    stats.messages_dropped += messages_dropped.value();
    stats.frames_rejected += frames_rejected.value();
    stats.connections_refused += connections_refused.value();
    stats.queued_bytes += queued_bytes.value();
    stats.snapshots_sending += snapshots_sending.value();
    stats.snapshots_receiving += snapshots_receiving.value();
    stats.snapshots_resumed += snapshots_resumed.value();
    stats.snapshots_refused += snapshots_refused.value();
    stats.snapshots_abandoned += snapshots_abandoned.value();
    stats.snapshot_chunks_sent += snapshot_chunks_sent.value();
    stats.snapshot_chunks_resent += snapshot_chunks_resent.value();
    stats.snapshot_bytes_sent += snapshot_bytes_sent.value();
    stats.snapshot_bytes_received += snapshot_bytes_received.value();
  }
};

/// Constant except for the cluster and the counters. Must outlive all parts; some of these live
/// until a last callback after the transport is gone.
struct Context {
  Context(TransportOptions o, env::Environment& e)
      : options(std::move(o)),
        env(e),
        worker_counters(options.workers.size()),
        nodes(options.identity.node, options.identity.cluster_version),
        cluster_(options.identity.cluster.value) {
    for (const wire::BootRecord& boot : options.boots) nodes.boots().learn(boot);
  }

  /// How many unauthenticated connections one address may have, so that it cannot take all.
  size_t strangers_per_source_max() const {
    return std::max<size_t>(1, options.handshakes_max / 4);
  }

  /// TCP takes one round trip, and TLS up to two more. Until some node has been reached, no round
  /// trip is known and the limit is the fixed one.
  int64_t connect_limit_ns() {
    return nodes.contacts().time_limit_ns(options.connect_timeout_ns, 3);
  }
  /// An acknowledgement takes one round trip, and another one if TCP has to retransmit a packet.
  int64_t silence_limit_ns() {
    return nodes.contacts().time_limit_ns(options.peer_silence_max_ns, 2);
  }

  const TransportOptions options;
  env::Environment& env;
  std::vector<Counters> worker_counters;  ///< One per worker thread.
  Counters snapshot_counters;             ///< For the snapshot thread.
  nodes::NodeTable nodes;

  ClusterId cluster() const { return ClusterId(cluster_.load(std::memory_order_acquire)); }
  void set_cluster(ClusterId cluster) { cluster_.store(cluster.value, std::memory_order_release); }
  NodeId self() const { return options.identity.node; }
  uint32_t workers() const { return static_cast<uint32_t>(options.workers.size()); }
  env::MonotonicTime now() const { return env.clock().now(); }

  wire::Hello hello(wire::ConnectionKind kind, uint32_t worker, NodeId to) const {
    wire::Hello hello;
    hello.kind = kind;
    hello.worker = static_cast<uint16_t>(worker);
    hello.workers = static_cast<uint16_t>(workers());
    hello.cluster = cluster();
    hello.node = self();
    hello.incarnation = options.identity.incarnation;
    hello.to = to;
    hello.state = options.identity.state;
    hello.boot_count = options.identity.boot_count;
    hello.recovered = options.recovered;
    hello.raft_address = options.raft_address;
    hello.cluster_version_max = kNewestClusterVersion;
    return hello;
  }
  /// The answer to a hello in which the other side named `theirs` as its cluster.
  wire::HelloReply reply(const Status& verdict, ClusterId theirs,
                         wire::BootRecord known = {}) const {
    wire::HelloReply reply;
    reply.code = verdict.code();
    reply.cluster = theirs == cluster() ? theirs : ClusterId();
    reply.node = self();
    reply.incarnation = options.identity.incarnation;
    reply.text = verdict.message();
    reply.known = std::move(known);
    reply.cluster_version_max = kNewestClusterVersion;
    return reply;
  }
  /// Another node has proved that the state of this one is too old. From now on it must not take
  /// part in anything, not even with nodes that do not know this yet.
  void fall_silent() { silent_.store(true, std::memory_order_relaxed); }
  bool silent() const { return silent_.load(std::memory_order_relaxed); }
  void boots_changed() const {
    if (options.on_boots_changed) options.on_boots_changed();
  }
  void learn(NodeId from, const std::vector<wire::BootRecord>& records) {
    bool changed = false;
    for (const wire::BootRecord& boot : records) changed |= nodes.boots().learn_from(from, boot);
    if (changed) boots_changed();
  }

 private:
  std::atomic<uint64_t> cluster_;
  std::atomic<bool> silent_{false};
};

}  // namespace multiraft::transport
