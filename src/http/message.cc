#include "http/message.h"

#include "base/reuse.h"

#include <algorithm>
#include <charconv>

namespace multiraft::http {
namespace {

/// Longer strings are freed, because exchanges are kept for reuse.
constexpr size_t kKeptBytesMax = 1024;

struct Phrase {
  uint16_t status;
  std::string_view text;
};
constexpr Phrase kPhrases[] = {
    {100, "Continue"},
    {200, "OK"},
    {201, "Created"},
    {202, "Accepted"},
    {204, "No Content"},
    {302, "Found"},
    {304, "Not Modified"},
    {307, "Temporary Redirect"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {412, "Precondition Failed"},
    {413, "Content Too Large"},
    {414, "URI Too Long"},
    {415, "Unsupported Media Type"},
    {417, "Expectation Failed"},
    {421, "Misdirected Request"},
    {422, "Unprocessable Content"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {507, "Insufficient Storage"},
};

}  // namespace

std::string_view method_name(Method method) {
  switch (method) {
    case Method::kGet:
      return "GET";
    case Method::kHead:
      return "HEAD";
    case Method::kPut:
      return "PUT";
    case Method::kPost:
      return "POST";
    case Method::kDelete:
      return "DELETE";
    case Method::kPatch:
      return "PATCH";
    case Method::kOther:
    case Method::kUnknown:
      break;
  }
  return "";
}

void Response::add_header(std::string_view name, std::string_view value_text) {
  headers.append(name).append(": ");
  for (const char c : value_text) {
    const auto byte = static_cast<unsigned char>(c);
    headers.push_back(byte < ' ' || byte == 0x7f ? '?' : c);
  }
  headers.append("\r\n");
}

void Response::add_header(std::string_view name, uint64_t number) {
  char digits[20];
  const auto end = std::to_chars(digits, digits + sizeof digits, number).ptr;
  headers.append(name).append(": ").append(digits, end).append("\r\n");
}

void Response::clear() {
  status = 200;
  content_type = {};
  clear_for_reuse(headers, kKeptBytesMax);
  clear_for_reuse(text, kKeptBytesMax);
  value = SharedBytes();
  charge.reset();
  tail = {};
  stream.reset();
}

std::string_view reason_phrase(uint16_t status) {
  const auto found = std::ranges::find(kPhrases, status, &Phrase::status);
  return found == std::end(kPhrases) ? "" : found->text;
}

}  // namespace multiraft::http
