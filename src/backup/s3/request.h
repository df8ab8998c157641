#pragma once
// An HTTP request, as it is signed and sent.

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace multiraft::s3 {

enum class Method : uint8_t { kGet, kPut, kPost, kDelete };

inline const char* name_of(Method method) {
  constexpr std::array<const char*, 4> kNames = {"GET", "PUT", "POST", "DELETE"};
  return kNames.at(static_cast<size_t>(method));
}

/// The names are in lower case. No value is empty, and no signed one has two spaces in a row.
using Headers = std::map<std::string, std::string>;

struct HttpRequest {
  Method method = Method::kGet;
  std::string url;
  std::string_view body{};
  Headers headers{};
  bool may_use_proxy = true;
};

}  // namespace multiraft::s3
