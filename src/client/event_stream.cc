#include "client/event_stream.h"

namespace multiraft::client {

bool EventStream::feed(std::string_view bytes) {
  if (is_too_large_) return false;
  const size_t searched = rest_.size();
  rest_.append(bytes);
  size_t begin = 0;
  for (size_t end = rest_.find('\n', searched); end != std::string::npos;
       end = rest_.find('\n', begin)) {
    std::string_view line(rest_.data() + begin, end - begin);
    if (line.ends_with('\r')) line.remove_suffix(1);
    take_line(line);
    begin = end + 1;
  }
  rest_.erase(0, begin);
  is_too_large_ = rest_.size() + event_.data.size() > kEventBytesMax;
  return !is_too_large_;
}

void EventStream::take_line(std::string_view line) {
  if (line.empty()) {
    if (has_data_) on_event_(event_);
    event_ = ServerEvent();
    has_data_ = false;
    return;
  }
  const size_t colon = line.find(':');
  if (colon == 0) return;  // A comment, which keeps the connection open.
  const std::string_view name = line.substr(0, colon);
  std::string_view value = colon == std::string_view::npos ? "" : line.substr(colon + 1);
  if (value.starts_with(' ')) value.remove_prefix(1);
  if (name == "id") event_.id = value;
  if (name == "event") event_.name = value;
  if (name == "data") {
    if (has_data_) event_.data += '\n';
    event_.data += value;
    has_data_ = true;
  }
}

}  // namespace multiraft::client
