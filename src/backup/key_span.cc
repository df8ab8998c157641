#include "backup/key_span.h"

#include "base/base64.h"

namespace multiraft::backup {

std::string span_query(Span span) {
  return (span.start.empty() ? "" : "&" + key_parameter("start", span.start)) +
         (span.end.empty() ? "" : "&" + key_parameter("end", span.end));
}

std::string key_parameter(const std::string& name, std::string_view bytes) {
  return name + "_base64=" + encode_base64(bytes, Base64::kUrl);
}

}  // namespace multiraft::backup
