#include "wire/call_tags.h"

#include <optional>
#include <string>

#include "base/assert.h"
#include "base/tagged_fields.h"

namespace multiraft::wire {
namespace {

/// A node of 0.5.0 closes a connection on which a block arrives.
constexpr uint32_t kFirstVersionWithTags = 7;

TagSummary summary_of(const SharedBytes& tags) {
  const std::optional<TagSummary> summary = summarize_tags(tags);
  MR_ASSERT(summary.has_value());
  return *summary;
}

}  // namespace

Status fit_request_tags(SharedBytes& tags, uint32_t peer_version) {
  if (tags.empty() || peer_version >= kFirstVersionWithTags) return Status::ok();
  if (summary_of(tags).has_required) {
    // With this code, the caller tries another member, which may have been upgraded already.
    return {StatusCode::kUnavailable,
            peer_version == 0
                ? "the request was not sent, because the node has not been reached yet: try again"
                : "the request was not sent, because the node runs 0.5.0, which cannot read it: "
                  "upgrade that node"};
  }
  tags = {};
  return Status::ok();
}

void fit_response_tags(SharedBytes& tags, uint32_t peer_version) {
  if (tags.empty()) return;
  MR_ASSERT_MSG(!summary_of(tags).has_required, "a response has a required field");
  if (peer_version < kFirstVersionWithTags) tags = {};
}

Status check_required_tags(const SharedBytes& tags) {
  const uint16_t unknown = tags.empty() ? 0 : summary_of(tags).unknown_required;
  if (unknown == 0) return Status::ok();
  return {StatusCode::kUnsupported,
          "the request was not executed, because the node's release does not know its field " +
              std::to_string(unknown - kRequiredTag) + ": upgrade that node"};
}

}  // namespace multiraft::wire
