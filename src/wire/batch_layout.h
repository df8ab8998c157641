#pragma once
// The layout of records in a batch, in memory and on the wire (docs/formats/wire.md). Private to
// the codec.

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "base/bytes.h"
#include "base/limits.h"
#include "raft/types.h"

namespace multiraft::wire::layout {

// The first byte of every record.
inline constexpr uint8_t kMessageRecord = 1;
inline constexpr uint8_t kRequestRecord = 2;
inline constexpr uint8_t kResponseRecord = 3;
inline constexpr uint8_t kDurableRecord = 4;
inline constexpr uint8_t kPulseRecord = 5;

// Flags of a message.
inline constexpr uint8_t kReject = 1;
inline constexpr uint8_t kLeadershipTransfer = 2;
inline constexpr uint8_t kLease = 4;
inline constexpr uint8_t kHibernate = 8;
inline constexpr uint8_t kFlagsMax = kReject | kLeadershipTransfer | kLease | kHibernate;

struct MessageRecord {
  uint8_t record;
  uint8_t type;
  uint8_t flags;
  uint8_t zero;
  uint32_t entries_or_promise_ms;  ///< For HeartbeatResp a promise, not a count.
  uint64_t group;
  uint64_t from;
  uint64_t to;
  uint64_t term;
  uint64_t log_term;
  uint64_t index;
  uint64_t commit;
  uint64_t reject_hint;
  uint64_t read_id;
};
struct EntryHead {
  uint64_t term;
  uint64_t index;
  uint32_t size_and_type;  ///< The type is in the upper four bits.
  uint32_t checksum;
};
inline constexpr uint32_t kEntrySizeMask = 0x0fff'ffff;
static_assert(limits::kFrameBytesMax <= kEntrySizeMask);
struct RequestRecord {
  uint8_t record;
  uint8_t kind;
  uint16_t tags_size;
  uint32_t size;
  uint64_t id;
  uint64_t group;
  uint32_t checksum;  ///< In a request for keys: Request::leader_wait_ms.
  uint32_t timeout_ms;
};
struct ResponseRecord {
  uint8_t record;
  uint8_t code;
  uint16_t tags_size;
  uint32_t size;
  uint64_t id;
  uint64_t asker;
};
struct DurableRecord {
  uint8_t record;
  uint8_t zero[7];
  uint64_t sequence;
};
static_assert(sizeof(DurableRecord) == 16 &&
              std::has_unique_object_representations_v<DurableRecord>);
struct PulseRecord {
  uint64_t record;  ///< The kind, the number of threads, and six bytes that are 0.
  uint64_t epoch;
};
static_assert(sizeof(MessageRecord) == 80 && sizeof(EntryHead) == 24 &&
              sizeof(RequestRecord) == 32 && sizeof(ResponseRecord) == 24);
static_assert(std::has_unique_object_representations_v<MessageRecord> &&
                  std::has_unique_object_representations_v<EntryHead> &&
                  std::has_unique_object_representations_v<RequestRecord> &&
                  std::has_unique_object_representations_v<ResponseRecord>,
              "padding would be uninitialised bytes on the wire");

/// True for messages between members that travel in batches. A proposal is a Request instead, which
/// the leader's node treats like one of a client. A snapshot has a stream of its own, and the
/// receiving host creates its message. Both are refused here.
inline bool travels(uint8_t type) {
  switch (static_cast<raft::MessageType>(type)) {
    case raft::MessageType::kApp:
    case raft::MessageType::kAppResp:
    case raft::MessageType::kVote:
    case raft::MessageType::kVoteResp:
    case raft::MessageType::kPreVote:
    case raft::MessageType::kPreVoteResp:
    case raft::MessageType::kHeartbeat:
    case raft::MessageType::kHeartbeatResp:
    case raft::MessageType::kTimeoutNow:
    case raft::MessageType::kReadIndex:
    case raft::MessageType::kReadIndexResp:
    case raft::MessageType::kWake:
      return true;
    case raft::MessageType::kStorageAppendResp:
    case raft::MessageType::kStorageApplyResp:
    case raft::MessageType::kProp:
    case raft::MessageType::kSnap:
      return false;
  }
  return false;
}
static_assert(static_cast<uint8_t>(raft::MessageType::kApp) == 17 &&
              static_cast<uint8_t>(raft::MessageType::kWake) == 29);

inline bool may_have_entries(raft::MessageType type) { return type == raft::MessageType::kApp; }

inline bool is_entry_type(uint8_t type) {
  return type <= static_cast<uint8_t>(raft::EntryType::kConfChangeV2);
}

}  // namespace multiraft::wire::layout
