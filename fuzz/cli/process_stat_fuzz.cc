// The lines of /proc/PID/stat. A process chooses its own name, and no name may hide its parent.

#include <cstdint>
#include <string>

#include "base/assert.h"
#include "cli/lock/process_tree.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using multiraft::cli::parse_process_stat;
  const std::string input(reinterpret_cast<const char*>(data), size);
  // A signal for pid 0 or below would reach a whole group.
  if (const auto entry = parse_process_stat(input)) MR_ASSERT(entry->pid > 0);
  const auto named = parse_process_stat("12 (" + input + ") S 34 56 78 0");
  MR_ASSERT(named.has_value());
  MR_ASSERT(named->pid == 12);
  MR_ASSERT(named->parent == 34);
  MR_ASSERT(named->group == 56);
  return 0;
}
