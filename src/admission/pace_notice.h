#pragma once
// The request with which a node asks the others to write more slowly (docs/formats/meta.md).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace multiraft::admission {

struct PaceNotice {
  /// The first byte of the payload, a request of kind kAdmin.
  static constexpr uint8_t kTag = 0xf6;

  /// For each flow; see WritePacer. 0 ends the limit.
  uint64_t flow_bytes_per_second = 0;
  /// The limit applies only to large writes.
  bool spares_small_writes = false;

  friend bool operator==(const PaceNotice&, const PaceNotice&) = default;
};

inline bool is_pace_notice(std::string_view payload) {
  return payload.starts_with(static_cast<char>(PaceNotice::kTag));
}

inline std::string encode(const PaceNotice& notice) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(PaceNotice::kTag);
  out.u64(notice.flow_bytes_per_second);
  out.u8(notice.spares_small_writes ? 1 : 0);
  return bytes;
}

/// Trusts no byte. Ignores fields that a newer release has added at the end.
inline std::optional<PaceNotice> decode_pace_notice(std::string_view bytes) {
  ByteReader in(bytes);
  const uint8_t tag = in.u8();
  const uint64_t rate = in.u64();
  const uint8_t flag = in.u8();
  if (in.failed() || tag != PaceNotice::kTag || flag > 1) return std::nullopt;
  return PaceNotice{rate, flag == 1};
}

}  // namespace multiraft::admission
