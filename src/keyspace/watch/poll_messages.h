#pragma once
// The messages with which one node watches parts on another (docs/formats/watch.md).

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keyspace/watch/part_source.h"
#include "multiraft/bytes.h"

namespace multiraft::keyspace {

/// Changes the parts of a session, and asks for their updates.
struct Poll {
  uint64_t session = 0;
  /// 1 begins the session, and each further poll has the next number. 0 ends it.
  uint64_t sequence = 0;
  uint32_t bytes_max = 0;  ///< As for PartSource::next().
  std::vector<PartId> removed;
  std::vector<PartRequest> added;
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
