// Any bytes as a patch, and as the entries of two positions. The first byte says where these are
// divided. A patch between them leads from one to the other.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/agent/position_patch.h"
#include "base/assert.h"
#include "base/base64.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const size_t wanted = input.u8();
  const std::string_view bytes = input.rest();
  const size_t middle = std::min(wanted, bytes.size());
  const std::string earlier = "~" + encode_base64(bytes.substr(0, middle), Base64::kUrl);
  const std::string later = "~" + encode_base64(bytes.substr(middle), Base64::kUrl);
  (void)agent::apply_position_patch(earlier, bytes);
  const auto patch = agent::make_position_patch(earlier, later);
  MR_ASSERT(patch && agent::apply_position_patch(earlier, *patch) == later);
  return 0;
}
