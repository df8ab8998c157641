#pragma once
// Where tests keep the state directories of whole nodes.

#include <cstdint>
#include <filesystem>
#include <system_error>

namespace multiraft {

/// In memory if there is ample room. A new node fills hundreds of megabytes with zeros, which can
/// stall a shared disk for longer than the short election timeouts of tests.
inline std::filesystem::path scratch_directory() {
  constexpr uint64_t kAmpleBytes = uint64_t{6} << 30;
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space("/dev/shm", error);
  if (!error && space.available >= kAmpleBytes) return "/dev/shm";
  return std::filesystem::temp_directory_path();
}

}  // namespace multiraft
