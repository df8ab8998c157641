#pragma once
// The table of all fuzz targets, which the calls of mr_fuzz() in the CMake files fill.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace multiraft::fuzz {

struct Target {
  std::string_view name;
  std::string_view corpus;  ///< A directory, relative to fuzz/.
  int (*run)(const uint8_t* data, size_t size);
};

std::span<const Target> targets();

}  // namespace multiraft::fuzz
