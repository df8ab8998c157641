#include "client/core/lock.h"

#include <algorithm>

namespace multiraft::client_core {
namespace {

std::string json_string(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string quoted = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ') {
      quoted.append("\\u00").append({kDigits[byte / 16], kDigits[byte % 16]});
      continue;
    }
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

}  // namespace

std::string lock_holder_text(std::string_view value, std::string_view host, int64_t pid,
                             std::string_view id) {
  return R"({"value":)" + json_string(value) + R"(,"host":)" + json_string(host) + R"(,"pid":)" +
         std::to_string(pid) + R"(,"id":)" + json_string(id) + "}";
}

LockReply acquire_lock(std::string_view holder, uint32_t ttl_seconds,
                       const std::function<LockReply(const LockStep&)>& send) {
  using Kind = LockReply::Kind;
  const LockStep claim{true, std::min(ttl_seconds, kClaimTtlSecondsMax)};
  LockReply reply = send(claim);
  // A stored response does not describe the present: the other holder may have left since, or our
  // key may have expired.
  if (reply.kind == Kind::kNotOurs && reply.may_be_replayed) reply = send(claim);
  const bool needs_renewal =
      reply.kind == Kind::kOurs && (reply.may_be_replayed || claim.ttl_seconds != ttl_seconds);
  // If the key has our value, an earlier claim that got no response has taken it.
  return needs_renewal || reply.holder == holder ? send(LockStep::renewal(ttl_seconds)) : reply;
}

}  // namespace multiraft::client_core
