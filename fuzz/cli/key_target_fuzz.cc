// The targets in which multiraftctl names a key. No path may contain what a proxy would change, and
// the target must name the same key.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/base64.h"
#include "client/api/keys.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace multiraft;
  const std::string input(reinterpret_cast<const char*>(data), size);
  if (input.empty()) return 0;
  const std::string target = client_api::key_target("", input);
  const std::string path = target.substr(0, target.find('?')) + "/";
  for (const std::string_view changed : {"//", "/./", "/../", "%", "\\", ";", "#"}) {
    MR_ASSERT(path.find(changed) == std::string::npos);
  }
  MR_ASSERT(target == "/v1/kv/" + input ||
            target == "/v1/kv?key_base64=" + encode_base64(input, Base64::kUrl));
  return 0;
}
