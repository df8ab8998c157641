#pragma once
// The operations of all calls between nodes (docs/formats/wire.md). The operation is the first byte
// of a request. Each kind of request has one list, whose numbers must ascend, so that the compiler
// refuses a number that is used twice.

#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace multiraft {

// Requests of the kind kKeys. The entries that end in "Prefix" precede another operation, and the
// short poll and the winning cut are second forms. They are here because 0.5.0 sends them. Do not
// add more of either: a new field of an existing operation gets a tag (base/tagged_fields.h).
#define MR_KEYS_OPERATIONS(X) \
  X(kWrite, 1)                \
  X(kTransaction, 2)          \
  X(kRead, 3)                 \
  X(kScan, 4)                 \
  X(kErase, 5)                \
  X(kSplit, 6)                \
  X(kShortPoll, 16)           \
  X(kStep, 22)                \
  X(kIsRunning, 23)           \
  X(kLocks, 24)               \
  X(kEnvelopePrefix, 25)      \
  X(kPin, 26)                 \
  X(kChanges, 27)             \
  X(kSnapshotPrefix, 28)      \
  X(kCut, 29)                 \
  X(kPoll, 30)                \
  X(kPart, 36)                \
  X(kReservationPrefix, 37)   \
  X(kFeedsPrefix, 40)         \
  X(kWinningCut, 44)          \
  X(kCensus, 45)              \
  X(kFence, 48)               \
  X(kIncrementalCut, 49)      \
  X(kPinBatch, 50)

// Requests of the kinds kJoin and kAdmin. In a request of the kind kAdmin, kMembership is followed
// by the position of the request in the variant cluster::AdminRequest.
#define MR_ADMIN_OPERATIONS(X)     \
  X(kMembership, 1)                \
  X(kGossipDigest, 0xf1)           \
  X(kGossipDelta, 0xf2)            \
  X(kSelfReport, 0xf3)             \
  X(kReplicationReport, 0xf4)      \
  X(kFreshReplicationReport, 0xf5) \
  X(kPaceNotice, 0xf6)             \
  X(kEpochRecord, 0xf7)

constexpr bool are_ascending(std::initializer_list<int> numbers) {
  int previous = 0;
  for (const int number : numbers) {
    if (number <= previous) return false;
    previous = number;
  }
  return true;
}

#define MR_CONSTANT(name, number) inline constexpr uint8_t name = number;
#define MR_NUMBER(name, number) number,
namespace keys_operation {
MR_KEYS_OPERATIONS(MR_CONSTANT)
static_assert(are_ascending({MR_KEYS_OPERATIONS(MR_NUMBER)}));
}  // namespace keys_operation
namespace admin_operation {
MR_ADMIN_OPERATIONS(MR_CONSTANT)
static_assert(are_ascending({MR_ADMIN_OPERATIONS(MR_NUMBER)}));
}  // namespace admin_operation
#undef MR_NUMBER
#undef MR_CONSTANT
#undef MR_ADMIN_OPERATIONS
#undef MR_KEYS_OPERATIONS

constexpr bool has_operation(std::string_view request, uint8_t operation) {
  return request.starts_with(static_cast<char>(operation));
}

template <uint8_t Operation>
inline constexpr char kOperationByte = static_cast<char>(Operation);
/// The whole request of an operation that has no fields.
template <uint8_t Operation>
inline constexpr std::string_view kBareRequest{&kOperationByte<Operation>, 1};

}  // namespace multiraft
