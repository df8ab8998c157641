#pragma once
// Messages that a client has compressed.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::grpc {

/// Empty if `compressed` is not one whole gzip stream. Stops as soon as it has more than
/// `bytes_max`, so a result of that size is only the beginning.
std::optional<std::string> gunzip(std::string_view compressed, size_t bytes_max);

}  // namespace multiraft::grpc
