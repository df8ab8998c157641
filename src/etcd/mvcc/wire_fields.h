#pragma once
// Measures and writes fields in protobuf's encoding. All field numbers must be below 16, so that a
// tag takes one byte.

#include <google/protobuf/io/coded_stream.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace multiraft::mvcc {

/// The size of an integer field, which is omitted if it is zero.
inline size_t integer_field_bytes(int64_t value) {
  using google::protobuf::io::CodedOutputStream;
  return value == 0 ? 0 : 1 + CodedOutputStream::VarintSize64(static_cast<uint64_t>(value));
}

/// The size of a field that contains a string or a message.
inline size_t delimited_field_bytes(size_t content_bytes) {
  return 1 + google::protobuf::io::CodedOutputStream::VarintSize64(content_bytes) + content_bytes;
}

/// Appends the tag and the length of such a field.
inline void append_field_start(int number, size_t content_bytes, std::string& out) {
  using google::protobuf::io::CodedOutputStream;
  constexpr int kDelimitedType = 2;
  std::array<uint8_t, 11> bytes{static_cast<uint8_t>(number << 3 | kDelimitedType)};
  out.append(bytes.data(), CodedOutputStream::WriteVarint64ToArray(content_bytes, &bytes[1]));
}

}  // namespace multiraft::mvcc
