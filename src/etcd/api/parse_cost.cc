#include "etcd/api/parse_cost.h"

#include <google/protobuf/io/coded_stream.h>

#include <climits>
#include <cstdint>

namespace multiraft::etcd_api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::io::CodedInputStream;

constexpr size_t kMessageObjectBytes = 80;
constexpr size_t kStringObjectBytes = 48;
/// A number takes memory of its own only as an unknown field.
constexpr size_t kNumberObjectBytes = 16;

enum class WireType : uint8_t { kVarint, kFixed64, kSized, kGroupStart, kGroupEnd, kFixed32 };

bool count_objects(const Descriptor& type, CodedInputStream& in, size_t& bytes);

/// `field` is null if it is unknown.
bool count_sized(const FieldDescriptor* field, CodedInputStream& in, size_t& bytes) {
  uint32_t size = 0;
  if (!in.ReadVarint32(&size) || size > INT_MAX) return false;
  if (field == nullptr || field->message_type() == nullptr) {
    // Each byte of a packed list can become a number.
    bytes += kStringObjectBytes +
             (field != nullptr && field->is_packable() ? kNumberObjectBytes * size : 0);
    return in.Skip(static_cast<int>(size));
  }
  bytes += kMessageObjectBytes;
  if (!in.IncrementRecursionDepth()) return false;
  const CodedInputStream::Limit outer = in.PushLimit(static_cast<int>(size));
  if (!count_objects(*field->message_type(), in, bytes)) return false;
  in.PopLimit(outer);
  in.DecrementRecursionDepth();
  return true;
}

/// False if the count has stopped early.
bool count_objects(const Descriptor& type, CodedInputStream& in, size_t& bytes) {
  while (const uint32_t tag = in.ReadTag()) {
    bool is_read = false;
    switch (static_cast<WireType>(tag & 7)) {
      case WireType::kSized:
        is_read = count_sized(type.FindFieldByNumber(static_cast<int>(tag >> 3)), in, bytes);
        break;
      case WireType::kVarint: {
        uint64_t number = 0;
        bytes += kNumberObjectBytes;
        is_read = in.ReadVarint64(&number);
        break;
      }
      case WireType::kFixed64:
      case WireType::kFixed32:
        bytes += kNumberObjectBytes;
        is_read = in.Skip(static_cast<WireType>(tag & 7) == WireType::kFixed64 ? 8 : 4);
        break;
      case WireType::kGroupStart:
      case WireType::kGroupEnd:
        // etcd's API has no groups, so the rest is not worth reading and counts as the worst case.
        bytes += kObjectBytesMax + 1;
        break;
    }
    if (!is_read || bytes > kObjectBytesMax) return false;
  }
  return true;
}

}  // namespace

size_t object_bytes_of(const Descriptor& type, std::string_view message) {
  CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                      static_cast<int>(message.size()));
  size_t bytes = 0;
  count_objects(type, in, bytes);
  return bytes;
}

}  // namespace multiraft::etcd_api
