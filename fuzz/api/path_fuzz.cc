// Every target is routed, and the resulting text is safe in a header field.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "api/query.h"
#include "api/text.h"
#include "base/assert.h"
#include "base/base64.h"
#include "http/uri.h"
#include "rest/redirect.h"
#include "rest/routes/route.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view target(reinterpret_cast<const char*>(data), size);
  const rest::RouteMatch route = rest::match_route(http::Method::kGet, target);
  MR_ASSERT(route.is_found() == route.detail.empty());
  std::string key;
  if (http::percent_decode(route.name, key)) MR_ASSERT(key.size() <= route.name.size());
  api::Query query;
  const std::string wrong = query.parse(route.query, "prefix prefix_base64 start limit");
  for (const char c : wrong) MR_ASSERT(c >= ' ' && c < 0x7f);
  std::optional<std::string> prefix;
  if (wrong.empty()) (void)query.take_bytes("prefix", prefix);

  std::string encoded;
  append_base64(encoded, target);
  MR_ASSERT(decode_base64(encoded) == target);

  // Also use the target as the client's address and as its Host field.
  const std::vector<service::MemberAddress> members = {{NodeId(1), std::string(target)},
                                                       {NodeId(2), ":9090"}};
  const std::string_view host = http::is_valid_host(target) ? target : "h:1";
  const std::string location = rest::redirect_location(members, target, host, "127.0.0.1:1");
  MR_ASSERT(location.empty() || location.substr(0, 7) == "http://");
  for (const char c : location) MR_ASSERT(c > ' ' && c < 0x7f);
  return 0;
}
