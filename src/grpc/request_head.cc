#include "grpc/request_head.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace multiraft::grpc {
namespace {

bool is_field_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return c > ' ' && c <= '~' && c != ':' && (c < 'A' || c > 'Z');
  });
}

bool is_field_value(std::string_view value) {
  return std::none_of(value.begin(), value.end(),
                      [](char c) { return c == '\0' || c == '\r' || c == '\n'; });
}

bool is_field_of_http1(std::string_view name) {
  return name == "connection" || name == "proxy-connection" || name == "keep-alive" ||
         name == "transfer-encoding" || name == "upgrade";
}

}  // namespace

bool RequestHead::add(std::string_view name, std::string_view value) {
  const bool is_pseudo = name.starts_with(':');
  has_regular_field_ = has_regular_field_ || !is_pseudo;
  if (!is_field_name(name.substr(is_pseudo ? 1 : 0)) || !is_field_value(value)) {
    fault_ = "grpc: a header field has a character that HTTP/2 forbids";
  } else if (is_pseudo) {
    add_pseudo_field(name, value);
  } else if (is_field_of_http1(name)) {
    fault_ = "grpc: HTTP/2 forbids connection-specific header fields";
  } else if (name == "content-length") {
    set_content_length(value);
  } else if (name == "content-type") {
    is_grpc_ = value == "application/grpc" || value.starts_with("application/grpc+") ||
               value.starts_with("application/grpc;");
  } else {
    return name != "te" && name != "user-agent";
  }
  return false;
}

void RequestHead::add_pseudo_field(std::string_view name, std::string_view value) {
  bool* const is_seen = name == ":method"      ? &has_method_
                        : name == ":scheme"    ? &has_scheme_
                        : name == ":path"      ? &has_path_
                        : name == ":authority" ? &has_authority_
                                               : nullptr;
  if (is_seen == nullptr || std::exchange(*is_seen, true) || has_regular_field_) {
    fault_ = "grpc: a pseudo-header is unknown, repeated, or follows another header field";
  } else if (value.empty() && name != ":authority") {
    fault_ = "grpc: a pseudo-header is empty";
  } else if (name == ":method") {
    is_post_ = value == "POST";
  }
}

void RequestHead::set_content_length(std::string_view value) {
  uint64_t bytes = 0;
  const char* const end = value.data() + value.size();
  const std::from_chars_result parsed = std::from_chars(value.data(), end, bytes);
  if (parsed.ec != std::errc() || parsed.ptr != end || content_length_) {
    fault_ = "grpc: content-length is malformed or repeated";
  }
  content_length_ = bytes;
}

std::optional<RequestHead::Refusal> RequestHead::refusal() const {
  constexpr std::string_view kNoCallText =
      "grpc: a call must be a POST with the content type application/grpc";
  if (!fault_.empty()) return Refusal{"400", fault_};
  if (!has_method_ || !has_scheme_ || !has_path_) {
    return Refusal{"400", "grpc: a call needs :method, :scheme and :path"};
  }
  if (!is_post_) return Refusal{"405", kNoCallText};
  if (!is_grpc_) return Refusal{"415", kNoCallText};
  return std::nullopt;
}

bool RequestHead::allows_body(uint64_t bytes, bool is_complete) const {
  return !content_length_ || (is_complete ? bytes == *content_length_ : bytes <= *content_length_);
}

}  // namespace multiraft::grpc
