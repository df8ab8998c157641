// Reads any bytes as a credentials file. What it accepts must fit into an HTTP header.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "fuzz/input.h"
#include "s3/credentials.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto credentials = s3::parse_credentials(fuzz::view_of(data, size), "default");
  if (!credentials) {
    MR_ASSERT(credentials.status().code() == StatusCode::kInvalidArgument);
    return 0;
  }
  MR_ASSERT(!credentials->access_key_id.empty());
  MR_ASSERT(!credentials->secret_access_key.empty());
  MR_ASSERT(std::ranges::all_of(credentials->access_key_id + credentials->session_token,
                                [](char c) { return c > ' ' && c <= '~'; }));
  return 0;
}
