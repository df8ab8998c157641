#pragma once
// The request with which a node asks the others to write more slowly (docs/formats/meta.md).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/call_operations.h"

namespace multiraft::admission {

struct PaceNotice {
  /// For each flow; see WritePacer. 0 ends the limit.
  uint64_t flow_bytes_per_second = 0;
  /// The limit applies only to large writes.
  bool spares_small_writes = false;

  friend bool operator==(const PaceNotice&, const PaceNotice&) = default;
};

inline bool is_pace_notice(std::string_view payload) {
  return has_operation(payload, admin_operation::kPaceNotice);
}

inline std::string encode(const PaceNotice& notice) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(admin_operation::kPaceNotice);
  out.u64(notice.flow_bytes_per_second);
  out.u8(notice.spares_small_writes ? 1 : 0);
  return bytes;
}

/// Trusts no byte. Ignores fields that a newer release has added at the end.
inline std::optional<PaceNotice> decode_pace_notice(std::string_view bytes) {
  ByteReader in(bytes);
  const uint8_t operation = in.u8();
  const uint64_t rate = in.u64();
  const uint8_t flag = in.u8();
  if (in.failed() || operation != admin_operation::kPaceNotice || flag > 1) return std::nullopt;
  return PaceNotice{rate, flag == 1};
}

}  // namespace multiraft::admission
