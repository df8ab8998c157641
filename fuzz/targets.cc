#include "fuzz/targets.h"

#define FUZZ_TARGET(name, corpus) extern "C" int mr_fuzz_##name(const uint8_t* data, size_t size);
#include "fuzz_targets.inc"
#undef FUZZ_TARGET

namespace multiraft::fuzz {

std::span<const Target> targets() {
  static constexpr Target kTargets[] = {
#define FUZZ_TARGET(name, corpus) {#name, corpus, &mr_fuzz_##name},
#include "fuzz_targets.inc"
#undef FUZZ_TARGET
  };
  return kTargets;
}

}  // namespace multiraft::fuzz
