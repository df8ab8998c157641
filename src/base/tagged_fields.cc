#include "base/tagged_fields.h"

#include <string>

#include "base/assert.h"

namespace multiraft {
namespace {

/// The compiler refuses this switch if it lacks a number, or has one twice.
bool is_known_tag(uint16_t tag) {
  switch (static_cast<CallTag>(tag)) {
    case CallTag::kShortHistoryBytes:
    case CallTag::kSilences:
    case CallTag::kFenceToken:
    case CallTag::kWatchTenant:
    case CallTag::kWriteTenant:
    case CallTag::kSlowestParts:
    case CallTag::kCutWait:
    case CallTag::kCheckpointAges:
      return true;
  }
  return false;
}

/// Calls `visit(tag, value)` for each field up to the first malformed one. False if there is one.
template <class Visit>
bool visit_tagged(std::string_view block, Visit visit) {
  ByteReader in(block);
  for (uint16_t previous = 0; in.remaining() > 0;) {
    const uint16_t tag = in.u16();
    const std::string_view value = in.bytes(in.u16());
    if (in.failed() || tag <= previous) return false;
    visit(tag, value);
    previous = tag;
  }
  return true;
}

}  // namespace

SharedBytes with_tagged_bytes(std::string_view block, CallTag tag, std::string_view value) {
  std::string bytes(block);
  ByteWriter out(bytes);
  out.u16(static_cast<uint16_t>(tag));
  out.u16(static_cast<uint16_t>(value.size()));
  out.bytes(value);
  MR_ASSERT_MSG(summarize_tags(bytes).has_value(),
                "tagged fields are too large, or their tags do not ascend");
  return SharedBytes::copy_of(bytes);
}

std::optional<std::string_view> find_tagged_bytes(std::string_view block, CallTag tag) {
  std::optional<std::string_view> found;
  visit_tagged(block, [&](uint16_t each, std::string_view value) {
    if (each == static_cast<uint16_t>(tag)) found = value;
  });
  return found;
}

std::optional<TagSummary> summarize_tags(std::string_view block) {
  TagSummary summary;
  const auto note = [&](uint16_t tag, std::string_view) {
    if ((tag & kRequiredTag) == 0) return;
    summary.has_required = true;
    if (summary.unknown_required == 0 && !is_known_tag(tag)) summary.unknown_required = tag;
  };
  if (block.size() > kTagBlockBytesMax || !visit_tagged(block, note)) return std::nullopt;
  return summary;
}

}  // namespace multiraft
