#pragma once
// Verifies a finished segment completely, and describes damage.

#include <cstdint>
#include <string>

#include "log/segment_scanner.h"
#include "log/segment_table.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// Reads a segment that has a footer. Each batch up to the footer must be intact and must follow
/// the previous one. kCorruption names file, offset and, if known, group.
Status verify_segment(const SegmentFile& segment);

/// "in entry 5 of group 7", if enough of the batch at `offset` is intact.
std::string damaged_group(SegmentScanner& scanner, uint64_t offset);
/// `why` explains how we know that the batch was once durable.
Status damage_status(const std::string& path, uint64_t offset, uint64_t sequence,
                     const std::string& why, const std::string& group);
/// Describes a segment for which SegmentScanner::is_cut_at() is true.
std::string cut_description(uint64_t file_bytes, const SegmentHeader& header);

}  // namespace multiraft::log
