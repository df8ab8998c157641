#include "base/span.h"

namespace multiraft {

std::string prefix_end(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && static_cast<unsigned char>(end.back()) == 0xff) end.pop_back();
  if (!end.empty()) ++end.back();
  return end;
}

KeySpan KeySpan::with_prefix(std::string_view prefix) {
  return {std::string(prefix), prefix_end(prefix)};
}

KeySpan KeySpan::of_key(std::string_view key) { return {std::string(key), key_after(key)}; }

KeySpan KeySpan::from(std::string_view key) const {
  return Span(*this).intersection({key, {}}).owned();
}

bool KeySpan::contains(std::string_view key) const { return Span(*this).contains(key); }

}  // namespace multiraft
