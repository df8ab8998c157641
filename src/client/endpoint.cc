#include "client/endpoint.h"

#include "http/uri.h"

namespace multiraft::client {
namespace {

Status wrong(std::string_view text, std::string_view why) {
  return {StatusCode::kInvalidArgument, "\"" + std::string(text) + "\" " + std::string(why)};
}

}  // namespace

Result<env::Address> parse_endpoint(std::string_view text) {
  std::string_view address = text;
  if (address.starts_with(kHttpScheme) || address.starts_with(kHttpsScheme)) {
    address.remove_prefix(address.find("//") + 2);
    if (address.ends_with('/')) address.remove_suffix(1);
    // The URL of a proxy usually has no port.
    const bool has_port = address.find(':') != std::string_view::npos && !address.ends_with(']');
    if (!address.empty() && !has_port && address.find('/') == std::string_view::npos) {
      return env::Address::parse(std::string(address) +
                                 (text.starts_with(kHttpsScheme) ? ":443" : ":80"));
    }
  }
  if (address.find("://") != std::string_view::npos) {
    return wrong(text,
                 "is not one endpoint; write HOST:PORT, http://HOST:PORT or https://HOST:PORT");
  }
  if (address.find('/') != std::string_view::npos) {
    return wrong(text, "has a path, but an endpoint is only HOST:PORT");
  }
  return env::Address::parse(address);
}

Result<Location> parse_location(std::string_view text) {
  const auto parts = http::split_target(text);
  if (!parts || parts->authority.empty()) return wrong(text, "is not an address to redirect to");
  auto address = parse_endpoint(parts->authority);
  if (!address) return address.status();
  Location location{std::move(*address), std::string(parts->path),
                    text.find(':') == kHttpsScheme.find(':')};
  if (!parts->query.empty()) location.target += "?" + std::string(parts->query);
  return location;
}

}  // namespace multiraft::client
