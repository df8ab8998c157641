// The targets in which multiraftctl names a key. No path may contain what a proxy would change, and
// the target for older servers must name the same key.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "cli/key_request.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace multiraft;
  const std::string input(reinterpret_cast<const char*>(data), size);
  (void)cli::with_key_in_path(input);
  if (input.empty()) return 0;
  const std::string target = cli::key_target("/v1", input);
  const std::string path = target.substr(0, target.find('?')) + "/";
  for (const std::string_view changed : {"//", "/./", "/../", "%", "\\", ";", "#"}) {
    MR_ASSERT(path.find(changed) == std::string::npos);
  }
  const auto older = cli::with_key_in_path(target + "&ttl=1");
  MR_ASSERT(older ? *older == "/v1/kv/" + client::percent_encode(input) + "?ttl=1"
                  : target == "/v1/kv/" + input);
  return 0;
}
