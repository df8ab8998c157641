#pragma once
// The first two frames on a connection. Their layout is the same in all versions of the protocol,
// so that nodes of different versions can tell each other why they do not connect.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"
#include "wire/boot_record.h"
#include "wire/frame.h"

namespace multiraft::wire {

enum class ConnectionKind : uint8_t {
  kMessages = 1,  ///< Batches, to the node that accepts.
  kSnapshot = 2,  ///< One snapshot, in the same direction.
  kCall = 3,      ///< One request and its response.
};

/// Says who connects, to whom, and for what purpose.
struct Hello {
  ConnectionKind kind = ConnectionKind::kMessages;
  uint16_t worker = 0;  ///< A worker of the connecting node.
  uint16_t workers = 1;
  /// The protocol versions that the node supports, both ends included. The other side chooses the
  /// newest common one.
  uint16_t version_min = kProtocolVersion;
  uint16_t version_max = kProtocolVersion;
  ClusterId cluster;  ///< 0: not a member yet.
  NodeId node;
  uint64_t incarnation = 0;
  NodeId to;  ///< The node that should answer; 0: any (for calls).
  // What the node still knows of its own past (boot_record.h).
  StateDirId state;  ///< Id of its state directory. 0: no rollback check.
  uint64_t boot_count = 0;
  /// For each worker: up to which sequence number its log was recovered when this process started.
  std::vector<uint64_t> recovered;
  /// The address at which others reach the node; it may have changed. At most kAddressBytesMax
  /// bytes; empty: not announced.
  std::string raft_address;
  static constexpr size_t kAddressBytesMax = 300;
  /// The newest cluster version that the node supports. Releases up to 0.3.0 send none, which is 0.
  uint32_t cluster_version_max = 0;
  friend bool operator==(const Hello&, const Hello&) = default;
};

struct HelloReply {
  static constexpr size_t kTextBytesMax = 1024;

  StatusCode code = StatusCode::kOk;    ///< Anything else: refused and closed.
  uint16_t version = kProtocolVersion;  ///< The version for this connection.
  /// 0 if the other side did not name this cluster: the id serves as a common secret of members.
  ClusterId cluster;
  NodeId node;
  uint64_t incarnation = 0;
  std::string text;  ///< Why it was refused, for the log. At most kTextBytesMax.
  /// With kStateRollback: what is known about the connecting node. Otherwise empty.
  BootRecord known = {};
  uint32_t cluster_version_max = 0;  ///< As in the hello.
  friend bool operator==(const HelloReply&, const HelloReply&) = default;
};

/// Reports how many bytes a receiver of batches has read from the connection.
struct Received {
  uint64_t bytes = 0;
  friend bool operator==(const Received&, const Received&) = default;
};

/// Encodes a complete frame.
std::string encode(const Hello& hello);
std::string encode(const HelloReply& reply);
std::string encode(const Received& received);
/// Decodes the payload of a frame. kCorruption: malformed. Later versions may add fields at the end
/// of a hello and its reply; they are ignored.
Status decode(std::string_view payload, Hello& hello);
Status decode(std::string_view payload, HelloReply& reply);
Status decode(std::string_view payload, Received& received);

// The 0.1.0 preview has a handshake of its own. It is supported only to tell such a node why it is
// refused.

/// Sets only the fields from `cluster` to `recovered`. nullopt if it is not a hello of the preview.
std::optional<Hello> decode_preview_hello(std::string_view payload);
std::string encode_preview_refusal(NodeId self, std::string text);

}  // namespace multiraft::wire
