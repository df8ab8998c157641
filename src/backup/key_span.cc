#include "backup/key_span.h"

#include <utility>

#include "base/base64.h"
#include "kv/kv_engine.h"

namespace multiraft::backup {

KeySpan KeySpan::of_prefix(std::string prefix) {
  std::string end = kv::prefix_end(prefix);
  return {std::move(prefix), std::move(end)};
}

std::string KeySpan::query() const {
  return (start.empty() ? "" : "&" + key_parameter("start", start)) +
         (end.empty() ? "" : "&" + key_parameter("end", end));
}

std::string key_parameter(const std::string& name, std::string_view bytes) {
  return name + "_base64=" + encode_base64(bytes, Base64::kUrl);
}

}  // namespace multiraft::backup
