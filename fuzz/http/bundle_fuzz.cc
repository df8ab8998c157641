// A bundle is refused, or split without a gap into requests that all have the sender of the bundle.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "http/bundle.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  http::RequestHead outer;
  outer.host = "host";
  outer.authorization = "Bearer token";
  std::vector<http::BundledRequest> requests;
  if (!http::parse_bundle(outer, body, requests).empty()) return 0;
  MR_ASSERT(!requests.empty());
  MR_ASSERT(requests.size() <= http::kBundleRequestsMax);
  const char* end = body.data();
  for (const auto& [head, request_body] : requests) {
    MR_ASSERT(head.target.data() > end);
    MR_ASSERT(request_body.data() > head.target.data());
    MR_ASSERT(request_body.size() == head.content_length.value_or(0));
    MR_ASSERT(head.host == outer.host);
    MR_ASSERT(head.authorization == outer.authorization);
    MR_ASSERT(head.on_behalf_of.empty());
    MR_ASSERT(!head.chunked);
    end = request_body.data() + request_body.size();
  }
  MR_ASSERT(end == body.data() + size);
  return 0;
}
