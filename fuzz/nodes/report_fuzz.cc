// The report or the pace notice of another node. What can be decoded must encode to the same bytes,
// and the clock must accept any times in it.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "admission/pace_notice.h"
#include "base/assert.h"
#include "nodes/cluster_clock.h"
#include "nodes/self_report.h"

using namespace multiraft;

namespace {

class StillClock final : public env::Clock {
  env::MonotonicTime now() const override { return {}; }
  int64_t wall_ns() const override { return 1'800'000'000 * env::kSecond; }
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto notice = admission::decode_pace_notice(bytes)) {
    MR_ASSERT(bytes.starts_with(admission::encode(*notice)));
  }
  const auto report = nodes::decode_self_report(SharedBytes::copy_of(bytes));
  if (!report) return 0;
  const CallPayload encoded = nodes::encode(*report);
  MR_ASSERT(encoded.body.view().starts_with(bytes));
  MR_ASSERT(nodes::decode_self_report(encoded) == report);
  const StillClock own;
  nodes::ClusterClock clock(own);
  clock.sample(NodeId(2), *report, env::kSecond);
  clock.decide(2);
  MR_ASSERT(clock.wall_ns() >= 0);
  return 0;
}
