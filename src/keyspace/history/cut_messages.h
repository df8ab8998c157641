#pragma once
// The messages with which one node runs a round of a cut on another (docs/formats/watch.md). They
// need Feature::kPins.

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/call_operations.h"
#include "multiraft/bytes.h"
#include "service/history/range_history.h"

namespace multiraft::keyspace {

/// The longest stage that keys_operation::kCut can express.
inline constexpr int64_t kHoldNsMax = 2 * env::kSecond;
/// The longest stage of keys_operation::kWinningCut.
inline constexpr int64_t kWinningStageNsMax = 8 * env::kSecond;

inline bool is_cut_request(std::string_view request) {
  return has_operation(request, keys_operation::kCut) ||
         has_operation(request, keys_operation::kWinningCut) ||
         has_operation(request, keys_operation::kIncrementalCut);
}

SharedBytes encode_cut_request(const service::CutRequest& request);
/// nullopt if it is malformed.
std::optional<service::CutRequest> decode_cut_request(std::string_view bytes);

SharedBytes encode_cut_reports(const std::vector<service::RangeReport>& reports);
/// nullopt if they are malformed.
std::optional<std::vector<service::RangeReport>> decode_cut_reports(std::string_view bytes);

/// The response to an incremental round. Leaders whose boundaries do not fit into it appear as
/// followers, so that the coordinator asks for them again.
SharedBytes encode_round_reports(service::RoundReports round);
/// nullopt if they are malformed.
std::optional<service::RoundReports> decode_round_reports(std::string_view bytes);

}  // namespace multiraft::keyspace
