#pragma once
// The block of tagged fields that may follow any request or response between nodes
// (docs/formats/wire.md, "Tagged fields"). With it, a call gains a field without a version gate.
// Stored formats and Raft's messages have no such block.
//
// A codec only adds and reads its fields. The transport decides whether they are sent
// (wire/call_tags.h), and the host refuses a request with a required field that it does not know.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/field_codec.h"
#include "multiraft/bytes.h"

namespace multiraft {

/// A node that does not know a tag with this bit refuses the request. It skips other unknown tags.
/// A response has no required fields, because it is too late to refuse by then.
inline constexpr uint16_t kRequiredTag = 0x8000;
inline constexpr size_t kTagBlockBytesMax = UINT16_MAX;

/// Each tag belongs to the request or the response of one operation. Once it is released, its
/// number is never reused, and the layout of its value never changes.
enum class CallTag : uint16_t {
  kShortHistoryBytes = 1,          ///< nodes::HistoryReport::short_bytes_max, in a self-report.
  kSilences = 2,                   ///< cluster::Silences, in the response to an EnforcementCheck.
  kFenceToken = kRequiredTag | 3,  ///< service::ScanQuery::fence_token, in a scan.
  kWatchTenant = 4,                ///< The tenant of a watch, in the first poll of a session.
  kWriteTenant = 5,                ///< host::Patience::tenant, in a forwarded write.
  kSlowestParts = 6,               ///< nodes::HistoryReport::slowest_parts, in a self-report.
  kCutWait = 7,                    ///< service::CutRequest::waited_ns, in a round of a cut.
  kCheckpointAges = 8,             ///< nodes::CutReport::feeds, in a self-report.
};

/// `block` with one more field, whose tag must be higher than all tags in `block`. The caller must
/// limit the size of the value, because a block has at most kTagBlockBytesMax bytes.
SharedBytes with_tagged_bytes(std::string_view block, CallTag tag, std::string_view value);
/// The value of a field of a valid block; nullopt if the block has no such field.
std::optional<std::string_view> find_tagged_bytes(std::string_view block, CallTag tag);

/// Like with_tagged_bytes(). A default value is left out, and so costs no bytes and no allocation.
template <class T>
SharedBytes with_tagged(SharedBytes block, CallTag tag, const T& value) {
  return value == T() ? block : with_tagged_bytes(block, tag, encode_fields(value));
}

/// Leaves `value` unchanged if the block has no such field. False if the field is malformed.
template <class T>
[[nodiscard]] bool read_tagged(std::string_view block, CallTag tag, T& value) {
  const std::optional<std::string_view> bytes = find_tagged_bytes(block, tag);
  return !bytes || (decode_fields(*bytes, value) && value != T());
}

struct TagSummary {
  bool has_required = false;
  uint16_t unknown_required = 0;  ///< The first required tag that this binary lacks, or 0.
};
/// nullopt if the block is too large or cut off, or if its tags do not ascend.
std::optional<TagSummary> summarize_tags(std::string_view block);

}  // namespace multiraft
