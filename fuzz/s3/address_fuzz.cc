// Resolves the first line as an S3 URL, and the rest as the endpoint. No request is sent. A URL
// that results has no user, no fragment, no query and no character that needs encoding.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "backup/s3/address.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text = fuzz::view_of(data, size);
  const size_t end = std::min(text.find('\n'), size);
  const auto address =
      s3::resolve_address({.url = std::string(text.substr(0, end)),
                           .endpoint = std::string(text.substr(std::min(end + 1, size))),
                           .variable = [](const std::string&) { return std::string(); }});
  if (!address) {
    MR_ASSERT(address.status().code() == StatusCode::kInvalidArgument);
    return 0;
  }
  const std::string url = address->url_of(address->prefix, {});
  MR_ASSERT(url.find_first_of("@#?") == std::string::npos);
  MR_ASSERT(std::ranges::all_of(url, [](char c) { return c > ' ' && c <= '~'; }));
  return 0;
}
