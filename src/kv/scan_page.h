#pragma once
// Fills one page of a scan; decides where it ends and the next one starts. Used by both engines.

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "kv/kv_engine.h"
#include "kv/stored_value.h"

namespace multiraft::kv {

class PageBuilder {
 public:
  explicit PageBuilder(const ScanRequest& request)
      : items_max_(std::max<size_t>(request.items_max, 1)),
        bytes_max_(request.bytes_max),
        reverse_(request.reverse) {
    if (!request.count_only) page_.items.reserve(std::min(items_max_, kReservedItemsMax));
  }

  /// False: the page is full, and the next one begins with this key.
  bool has_room_for(std::string_view key) {
    const auto& items = page_.items;
    if (items.empty() || (items.size() < items_max_ && bytes_ < bytes_max_)) return true;
    // `end` is exclusive: in reverse, the next page ends before this page's last key.
    page_.next = reverse_ ? items.back().key : std::string(key);
    return false;
  }
  void add(std::string_view key, SharedBytes value, const StoredValue& stored) {
    bytes_ += key.size() + value.size();
    page_.items.push_back({std::string(key), std::move(value), stored.revision, stored.expires_at});
  }
  /// Copies the value of the next item. Small values share a buffer, because a page of them would
  /// otherwise spend more time on allocations than on copying.
  SharedBytes copy_value(std::string_view value) {
    if (value.empty() || value.size() > kBufferBytesMax / 8) return SharedBytes::copy_of(value);
    if (value.size() > buffer_.size() - buffer_used_) {
      // Buffers grow with the page, so that a page that ends early leaves little of them unused.
      const size_t items_left = std::min(items_max_ - page_.items.size(), kBufferBytesMax);
      const size_t expected_bytes = value.size() * items_left;
      buffer_ = SharedBytes::allocate(
          std::min({kBufferBytesMax, expected_bytes, std::max(8 * value.size(), bytes_)}));
      buffer_used_ = 0;
    }
    std::copy_n(value.data(), value.size(), buffer_.mutable_data() + buffer_used_);
    buffer_used_ += value.size();
    return buffer_.slice(buffer_used_ - value.size(), value.size());
  }
  /// `revision` is that of the state that was read.
  ScanPage take(Revision revision) {
    page_.count = page_.items.size();
    page_.revision = revision;
    return std::move(page_);
  }

 private:
  static constexpr size_t kReservedItemsMax = 128;
  /// With its header, such a buffer is the largest that jemalloc takes from its slabs.
  static constexpr size_t kBufferBytesMax = 14 * limits::kKiB - 16;

  size_t items_max_;
  size_t bytes_max_;
  bool reverse_;
  size_t bytes_ = 0;
  ScanPage page_;
  SharedBytes buffer_;  ///< Items refer only to its first `buffer_used_` bytes.
  size_t buffer_used_ = 0;
};

}  // namespace multiraft::kv
