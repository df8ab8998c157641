#pragma once
// Messages between nodes in decoded form. docs/formats/wire.md describes their encoding.

#include <cstdint>
#include <string>

#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::wire {

/// A Raft message of one group. Sender and receiver are replica ids, so a message for a removed
/// replica cannot reach its successor on the same node.
struct GroupMessage {
  GroupId group;
  raft::Message message;
};

/// Requests between nodes that are not Raft messages. host/, cluster/ and keyspace/ define the
/// payloads.
enum class RequestKind : uint8_t {
  kJoin = 1,     ///< The only kind that a node without a cluster may send.
  kPropose = 2,  ///< A write forwarded to the leader.
  kAdmin = 3,    ///< Changes of membership and of the registry.
  kKeys = 4,     ///< A request for a range that the sender lacks.
};
struct Request {
  uint64_t id = 0;  ///< Chosen by the sender; the response repeats it.
  RequestKind kind = RequestKind::kAdmin;
  GroupId group;
  SharedBytes payload;
  /// For kPropose: raft::payload_checksum(), computed where the command entered the system.
  uint32_t checksum = 0;
  /// How long the sender will wait for the response; 0: it does not say.
  uint32_t timeout_ms = 0;
  /// For kKeys: the request fails if its group has had no leader for this long; 0: it does not say.
  uint32_t leader_wait_ms = 0;
  SharedBytes tags = {};  ///< A valid block of tagged fields (base/tagged_fields.h).
};
struct Response {
  uint64_t id = 0;
  StatusCode code = StatusCode::kOk;
  SharedBytes payload;  ///< After an error: its text in UTF-8.
  /// Incarnation of the process that sent the request. A later process of that node drops the
  /// response, because it may use the same id for another request.
  uint64_t asker = 0;
  SharedBytes tags = {};  ///< As in a request, but none of the fields is required.
};

/// How far the log of the sending worker was durable when the batch was sent. So whoever receives
/// an acknowledgement also learns which part of the log it depends on.
struct Durable {
  uint64_t sequence = 0;  ///< Not 0.
};

/// The heartbeat of a whole node: all its workers run, and their logs complete writes.
struct Pulse {
  uint64_t epoch = 0;  ///< Changes when groups that hibernate must wake, as after a restart.
  /// Over how many threads the sender has spread its workers. 0: unknown.
  uint8_t threads = 0;
};

/// The first frame of a snapshot stream.
struct SnapshotHeader {
  GroupId group;
  ReplicaId from;
  ReplicaId to;
  Term term;  ///< The term of the sending leader.
  /// A random number for each snapshot. A new connection that names the stream of a broken one
  /// continues with the same bytes.
  uint64_t stream = 0;
  raft::Snapshot snapshot;
  friend bool operator==(const SnapshotHeader&, const SnapshotHeader&) = default;
};

}  // namespace multiraft::wire
