#pragma once
// Tells how much memory a message needs before it is parsed. Two bytes of a message can become an
// object that is forty times as large.

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <string_view>

namespace multiraft::etcd_api {

/// Enough for a transaction with the most comparisons and operations that a store may allow.
inline constexpr size_t kObjectBytesMax = size_t{96} << 20;

/// Estimates the objects that parsing creates, without the contents of their strings. It allocates
/// nothing, and stops at the first malformed field or once the result exceeds kObjectBytesMax.
size_t object_bytes_of(const google::protobuf::Descriptor& type, std::string_view message);

}  // namespace multiraft::etcd_api
