// The counterpart of idempotency_keys.py for the load generators in C++.
#pragma once

#include <array>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <string>
#include <string_view>

namespace bench {

/// Returns the header lines with a new idempotency key, or nothing if the keys are turned off. Only
/// one thread may call it.
inline std::string idempotency_header_lines() {
  static const char* const setting = std::getenv("BENCH_IDEMPOTENCY_KEYS");
  if (setting != nullptr && std::string_view(setting) == "0") return {};
  static std::mt19937_64 random(uint64_t{std::random_device()()} << 32 | std::random_device()());
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  std::array<char, 96> lines;
  std::snprintf(lines.data(), lines.size(),
                "Idempotency-Key: %016" PRIx64 "%016" PRIx64 "\r\nIdempotency-Time: %" PRId64
                "\r\n",
                random(), random(), now / std::chrono::milliseconds(1));
  return lines.data();
}

}  // namespace bench
