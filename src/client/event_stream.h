#pragma once
// Splits a stream of bytes into server-sent events (WHATWG HTML, section 9.2).

#include <functional>
#include <string>
#include <string_view>

namespace multiraft::client {

struct ServerEvent {
  std::string id;
  std::string name = "message";
  std::string data;
};

inline constexpr const char* kEventIsTooLarge =
    "the stream has an event that is too large; check the endpoint and any proxy before it";

class EventStream {
 public:
  explicit EventStream(std::function<void(const ServerEvent&)> on_event)
      : on_event_(std::move(on_event)) {}

  /// Enough for a change with the largest key and value.
  static constexpr size_t kEventBytesMax = size_t{50} << 20;

  /// Calls on_event for each complete event. Returns false, now and from then on, once an event
  /// exceeds kEventBytesMax.
  bool feed(std::string_view bytes);

 private:
  void take_line(std::string_view line);

  const std::function<void(const ServerEvent&)> on_event_;
  std::string rest_;  ///< An incomplete line.
  ServerEvent event_;
  bool has_data_ = false;
  bool is_too_large_ = false;
};

}  // namespace multiraft::client
