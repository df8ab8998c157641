#pragma once
// Follows the bytes that an HTTP/2 client sends, to find the places where a frame may be inserted.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace multiraft::etcd {

/// Accepts any bytes. It reads only the headers of frames, and leaves validation to the server.
class FrameTracker {
 public:
  /// True between two frames, except before the first frame and within a block of header fields.
  bool is_at_gap() const { return allows_gap_ && head_bytes_ == 0 && skip_bytes_ == 0; }

  void skip(std::string_view bytes) {
    while (!bytes.empty()) bytes.remove_prefix(step(bytes));
  }
  /// Like skip(), but stops at the first gap. Returns the number of bytes before it.
  size_t skip_to_gap(std::string_view bytes) {
    size_t used = 0;
    while (used < bytes.size() && !is_at_gap()) used += step(bytes.substr(used));
    return used;
  }

 private:
  static constexpr size_t kPrefaceBytes = 24;
  static constexpr uint8_t kHeadersType = 1;
  static constexpr uint8_t kContinuationType = 9;
  static constexpr uint8_t kEndHeadersFlag = 4;

  size_t step(std::string_view bytes) {
    if (const size_t skipped = std::min(skip_bytes_, bytes.size()); skipped > 0) {
      skip_bytes_ -= skipped;
      return skipped;
    }
    head_[head_bytes_++] = static_cast<uint8_t>(bytes.front());
    if (head_bytes_ == head_.size()) {
      head_bytes_ = 0;
      skip_bytes_ = size_t{head_[0]} << 16 | size_t{head_[1]} << 8 | head_[2];
      const bool has_fields = head_[3] == kHeadersType || head_[3] == kContinuationType;
      allows_gap_ = !has_fields || (head_[4] & kEndHeadersFlag) != 0;
    }
    return 1;
  }

  std::array<uint8_t, 9> head_{};
  size_t head_bytes_ = 0;
  size_t skip_bytes_ = kPrefaceBytes;
  bool allows_gap_ = false;
};

}  // namespace multiraft::etcd
