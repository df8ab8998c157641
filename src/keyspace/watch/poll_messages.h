#pragma once
// The messages with which one node watches parts on another (docs/formats/watch.md).

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keyspace/watch/part_source.h"
#include "multiraft/bytes.h"

namespace multiraft::keyspace {

/// The first byte of a request. Lower ones belong to the router.
inline constexpr uint8_t kPollOperation = 16;
/// Takes its place in a poll that is extended.
inline constexpr uint8_t kExtendedPollOperation = 30;

/// Changes the parts of a session, and asks for their updates.
struct Poll {
  uint64_t session = 0;
  /// 1 begins the session, and each further poll has the next number. 0 ends it.
  uint64_t sequence = 0;
  uint32_t bytes_max = 0;  ///< As for PartSource::next().
  std::vector<PartId> removed;
  std::vector<PartRequest> added;
  /// Needs Feature::kPins. The poll has the next field, and its changes have expiry times.
  bool is_extended = false;
  std::vector<PartId> reported{};  ///< See PartSource::report_position().
};

bool is_poll(std::string_view request);

SharedBytes encode_poll(const Poll& poll);
/// nullopt if it is malformed.
std::optional<Poll> decode_poll(std::string_view bytes);

SharedBytes encode_updates(const std::vector<PartUpdate>& parts);
/// nullopt if it is malformed. The changes point into `bytes`.
std::optional<std::vector<PartUpdate>> decode_updates(std::string_view bytes);

}  // namespace multiraft::keyspace
