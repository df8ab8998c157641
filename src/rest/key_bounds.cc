#include "rest/key_bounds.h"

#include <optional>
#include <utility>

#include "api/text.h"
#include "base/base64.h"
#include "base/limits.h"
#include "base/span.h"
#include "kv/kv_engine.h"

namespace multiraft::rest {

std::string take_bounds(const api::Query& query, KeyBounds& bounds) {
  api::SpanFields span;
  std::string wrong = query.take_bytes("prefix", span.prefix);
  if (wrong.empty()) wrong = query.take_bytes("start", span.start);
  if (wrong.empty()) wrong = query.take_bytes("end", span.end);
  return wrong.empty() ? take_bounds(std::move(span), bounds) : wrong;
}

std::string take_bounds(api::SpanFields span, KeyBounds& bounds) {
  auto& [prefix, start, end] = span;
  bounds.given = prefix || start || end;
  if (prefix && (start || end)) return "\"prefix\" cannot be combined with \"start\" and \"end\"";
  if (prefix) {
    bounds.is_prefix = true;
    bounds.start = *prefix;
    bounds.end = prefix_end(*prefix);
  } else {
    bounds.start = std::move(start).value_or("");
    bounds.end = end.value_or("");
    if (end && bounds.end.empty())
      return "\"end\" is empty; give the first key after the span. Without \"end\", a request "
             "reads or deletes up to the last key";
    if (end && bounds.end <= bounds.start) return "\"end\" must be greater than \"start\"";
  }
  if (bounds.start.size() > limits::kKeyBytesMax || bounds.end.size() > limits::kKeyBytesMax) {
    return "a key may have at most " + std::to_string(limits::kKeyBytesMax) + " bytes";
  }
  return {};
}

/// The first byte of a token stands for the direction; a capital one says that the prefix is left
/// out.
std::string page_token(const std::string& border, bool reverse, size_t prefix_bytes) {
  // With a shorter prefix both fit, even if each of its bytes is percent-encoded.
  constexpr size_t kLongPrefixBytes = 2 * limits::kKiB;
  std::string token;
  if (prefix_bytes > kLongPrefixBytes && border.size() >= prefix_bytes) {
    append_base64(token, (reverse ? "D" : "A") + border.substr(prefix_bytes), Base64::kUrl);
  } else {
    append_base64(token, (reverse ? "d" : "a") + border, Base64::kUrl);
  }
  return token;
}

std::string take_page_token(std::string_view token, KeyBounds& bounds, bool reverse) {
  constexpr std::string_view kWrong = "this \"page_token\" belongs to another list";
  const std::optional<std::string> decoded = decode_base64(token);
  if (!decoded || decoded->empty()) return std::string(kWrong);
  std::string border = decoded->substr(1);
  if (bounds.is_prefix && decoded->front() == (reverse ? 'D' : 'A')) {
    border.insert(0, bounds.start);
  } else if (decoded->front() != (reverse ? 'd' : 'a')) {
    return std::string(kWrong);
  }
  if (border.empty()) return std::string(kWrong);
  if (border < bounds.start || ends_before(bounds.end, border)) return std::string(kWrong);
  (reverse ? bounds.end : bounds.start) = std::move(border);
  return {};
}

}  // namespace multiraft::rest
