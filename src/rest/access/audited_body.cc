#include "rest/access/audited_body.h"

#include <boost/json/serialize.hpp>
#include <cstdint>

#include "api/json_document.h"
#include "auth/token.h"
#include "security/digest.h"

namespace multiraft::rest {
namespace {

/// The parser limits the depth of this recursion.
void redact_for_audit(boost::json::value& value) {
  if (auto* list = value.if_array()) {
    for (boost::json::value& item : *list) redact_for_audit(item);
  }
  if (!value.is_object()) return;
  for (auto& field : value.get_object()) {
    boost::json::value& content = field.value();
    if (field.key() == "sha256") {
      content = "(hash)";  // Monitors can read the audit log.
    } else if (field.key() == "client_ca" && content.is_string()) {
      const auto hashes = security::certificate_hashes(std::string(content.get_string()));
      content = boost::json::array(hashes.begin(), hashes.end());
    } else {
      redact_for_audit(content);
    }
  }
}

void append_utf16_escape(std::string& out, uint32_t unit) {
  const char bytes[] = {static_cast<char>(unit >> 8), static_cast<char>(unit & 0xff)};
  out.append("\\u").append(auth::to_hex({bytes, 2}));
}

/// `text` is JSON in valid UTF-8. The result can be split at any byte.
std::string as_ascii_json(std::string_view text) {
  std::string out;
  for (size_t at = 0; at < text.size();) {
    uint32_t code = static_cast<unsigned char>(text[at++]);
    if (code < 0x7f) {
      out += static_cast<char>(code);
      continue;
    }
    int following = code >= 0xf0 ? 3 : code >= 0xe0 ? 2 : code >= 0xc0 ? 1 : 0;
    code &= 0x7fU >> following;
    for (; following > 0 && at < text.size(); --following) {
      code = (code << 6) | (static_cast<unsigned char>(text[at++]) & 0x3fU);
    }
    if (code > 0xffff) append_utf16_escape(out, 0xd800 + ((code - 0x10000) >> 10));
    append_utf16_escape(out, code > 0xffff ? 0xdc00 + (code & 0x3ff) : code);
  }
  return out;
}

}  // namespace

std::string audited_body(std::string_view body) {
  boost::json::value document;
  // A repeated field is an error that still yields the document. It is logged, so that the
  // line shows what the refused request has tried.
  const std::string wrong = api::parse_document(body, document);
  if (!wrong.empty() && document.is_null()) return "(not valid JSON)";
  redact_for_audit(document);
  return auth::without_tokens(as_ascii_json(boost::json::serialize(document)));
}

}  // namespace multiraft::rest
