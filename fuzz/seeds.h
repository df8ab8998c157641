#pragma once
// What the parts of fuzz_seeds share.

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

namespace multiraft::fuzz {

inline std::filesystem::path g_root;
inline size_t g_written = 0;

inline void put(std::string_view corpus, std::string_view name, std::string_view bytes) {
  const auto folder = g_root / corpus;
  std::filesystem::create_directories(folder);
  std::ofstream(folder / ("seed-" + std::string(name)), std::ios::binary) << bytes;
  ++g_written;
}
/// Writes `bytes` after the byte that selects the structure.
inline void put(std::string_view corpus, std::string_view name, uint8_t kind,
                std::string_view bytes) {
  put(corpus, name, std::string(1, static_cast<char>(kind)).append(bytes));
}

// -- In request_seeds.cc.
void kv_command_seeds();
void keyspace_seeds();

}  // namespace multiraft::fuzz
