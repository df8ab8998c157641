#pragma once
// Gossip messages between nodes, in decoded form. docs/formats/gossip.md describes the
// bytes.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "multiraft/types.h"
#include "nodes/leader_table.h"
#include "nodes/member_state.h"

namespace multiraft::nodes::gossip {

/// What a member says about itself. Others forward it unchanged.
struct MemberRecord {
  /// Represents the state directory: a node that returns with another one counts as a new member
  /// with the same number. 0: unknown.
  uint64_t home = 0;
  /// HOST:PORT for datagrams. Empty: the node receives none.
  std::string address;
  /// Encoded nodes/node_facts.h, which this module does not interpret.
  std::string facts;
  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};
/// Small enough for a packet that contains other records, too.
inline constexpr size_t kAddressBytesMax = 262;
inline constexpr size_t kFactsBytesMax = 640;

struct MemberUpdate {
  NodeId node;
  /// The member's incarnation; only the member itself increases it.
  uint64_t incarnation = 0;
  MemberState state = MemberState::kLive;
  NodeId from;  ///< Who reports this; counted for suspicions.
  /// True if `record` is set. Required for kLive; kRemoved only needs `home`.
  bool has_record = false;
  MemberRecord record;
  friend bool operator==(const MemberUpdate&, const MemberUpdate&) = default;
};

/// The updates in one packet or exchange.
struct Updates {
  std::vector<MemberUpdate> members;
  std::vector<LeaderHint> leaders;
  friend bool operator==(const Updates&, const Updates&) = default;
};

enum class MessageKind : uint8_t {
  kPing = 1,         ///< If the receiver is `target` it answers with an ack.
  kAck = 2,          ///< The answer to ping `sequence`.
  kNack = 3,         ///< "No ack for request `sequence` yet, but I am alive."
  kPingRequest = 4,  ///< Please ping `target` at `address` for me.
  kUpdates = 5,      ///< Contains only updates.
};

/// The content of a datagram.
struct Message {
  MessageKind kind = MessageKind::kUpdates;
  uint64_t sequence = 0;
  NodeId target = {};
  std::string address = {};
  Updates updates = {};
  friend bool operator==(const Message&, const Message&) = default;
};

void encode(const MemberUpdate& update, std::string& out);
void encode(const LeaderHint& hint, std::string& out);
/// Encodes the message without its updates. They follow, each encoded separately.
std::string encode_head(const Message& message);
std::string encode(const Message& message);
/// Returns false if malformed.
bool decode(std::string_view bytes, Message& message);

// -- Anti-entropy: two nodes compare all they know. The first sends a digest. The second returns a
// delta: what is newer there, and a list of what it lacks, which the first node then sends.

struct Digest {
  struct Member {
    NodeId node;
    uint64_t incarnation = 0;
    MemberState state = MemberState::kLive;
    friend bool operator==(const Member&, const Member&) = default;
  };
  std::vector<Member> members;
  LeaderTable::Digest leaders = {};
  friend bool operator==(const Digest&, const Digest&) = default;
};
struct Delta {
  std::vector<NodeId> wanted_members;
  /// Parts of the leader table that differ.
  std::vector<uint8_t> wanted_leaders;
  Updates updates;
  friend bool operator==(const Delta&, const Delta&) = default;
};

std::string encode(const Digest& digest);
bool decode(std::string_view bytes, Digest& digest);
std::string encode(const Delta& delta);
bool decode(std::string_view bytes, Delta& delta);

}  // namespace multiraft::nodes::gossip
