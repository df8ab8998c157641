// The replication report of another node. What can be decoded must encode to the same bytes, and
// each group in it must be found.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "nodes/replication_report.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto report = nodes::decode_replication_report(bytes);
  if (!report) return 0;
  MR_ASSERT(bytes.starts_with(nodes::encode(*report)));
  for (const auto& led : report->led) {
    MR_ASSERT(report->copies_of(led.group) == &report->lineups.at(led.lineup).copies);
  }
  return 0;
}
