#include "service/health/names.h"

namespace multiraft::service {
namespace {

std::string quoted_boundary(std::string_view key) {
  constexpr size_t kShownBytesMax = 40;
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text = "\"";
  for (const char c : key.substr(0, kShownBytesMax)) {
    const size_t byte = static_cast<unsigned char>(c);
    if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
      text += c;
    } else {
      text += {'\\', 'x', kDigits[byte / 16], kDigits[byte % 16]};
    }
  }
  return text + (key.size() > kShownBytesMax ? "\"..." : "\"");
}

std::string key_span_text(const registry::RangeRecord& range) {
  if (range.start.empty()) {
    return range.end.empty() ? "all keys" : "keys before " + quoted_boundary(range.end);
  }
  if (range.end.empty()) return "keys from " + quoted_boundary(range.start);
  return "keys " + quoted_boundary(range.start) + " to " + quoted_boundary(range.end);
}

}  // namespace

std::string group_name(const registry::GroupRecord& group) {
  if (group.id == registry::kRegistryGroup) return "the registry (group 0)";
  if (group.range) return key_span_text(*group.range) + " (range " + to_string(group.id) + ")";
  return (group.store ? "etcd store " : "group ") + to_string(group.id);
}

std::string_view copy_state_text(nodes::CopyState state) {
  switch (state) {
    case nodes::CopyState::kCurrent:
      return "has caught up";
    case nodes::CopyState::kBehind:
      return "is catching up";
    case nodes::CopyState::kNeedsSnapshot:
      return "is waiting for a Raft snapshot";
    case nodes::CopyState::kUnreachable:
      return "does not respond to the leader";
    case nodes::CopyState::kImpaired:
      return "is stalled or shutting down";
    case nodes::CopyState::kDown:
      return "is down";
    case nodes::CopyState::kLost:
      return "has lost its disk";
    case nodes::CopyState::kUnknown:
      return "does not respond";
  }
  return "";
}

}  // namespace multiraft::service
