#include "server/heap_trimmer.h"

#include <cstddef>
#include <optional>
#include <string>

/// This function of jemalloc is null in programs that use another allocator.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, size_t* old_size,
                                     void* new_value, size_t new_size);

namespace multiraft::server {
namespace {

/// Trimming lowers the resident memory, which must not end the trimming in the middle of a burst.
constexpr int kTrimmedIntervalsMin = 25;

/// Returns the previous value, or nullopt if no thread has used the arena yet.
std::optional<ssize_t> exchange_decay_ms(unsigned arena, ssize_t decay_ms) {
  const std::string name = "arena." + std::to_string(arena) + ".dirty_decay_ms";
  ssize_t previous = 0;
  size_t size = sizeof previous;
  if (mallctl(name.c_str(), &previous, &size, &decay_ms, sizeof decay_ms) != 0) return std::nullopt;
  return previous;
}

unsigned count_arenas() {
  unsigned count = 0;
  size_t size = sizeof count;
  return mallctl("arenas.narenas", &count, &size, nullptr, 0) == 0 ? count : 0;
}

}  // namespace

void HeapTrimmer::update(uint64_t resident_bytes) {
  if (&mallctl == nullptr) return;
  if (resident_bytes > memory_bytes_ / 4 * 3) {
    intervals_left_ = kTrimmedIntervalsMin;
    for (unsigned arena = 0, count = count_arenas(); arena < count; ++arena) {
      if (const auto usual = exchange_decay_ms(arena, 0)) usual_decay_ms_.emplace(arena, *usual);
    }
  } else if (intervals_left_ > 0 && --intervals_left_ == 0) {
    for (const auto& [arena, usual] : usual_decay_ms_) exchange_decay_ms(arena, usual);
    usual_decay_ms_.clear();
  }
}

}  // namespace multiraft::server
