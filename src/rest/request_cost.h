#pragma once
// What a request costs before its handler has looked at it, and the copy in which it waits for its
// turn. Both follow from the route table, so a new route is scheduled without any code of its own.

#include <cstddef>
#include <forward_list>
#include <string>
#include <string_view>

#include "admission/scheduler.h"
#include "http/message.h"
#include "rest/routes/route.h"

namespace multiraft::rest {

struct RequestCost {
  admission::Cost work = 0;  ///< With 0, the handler is called at once.
  admission::Size queue = admission::Size::kSmall;
  size_t parsed_bytes = 0;  ///< Memory to hold until the response, unless the handler charges it.
};

RequestCost cost_of_request(const Route& route, size_t body_bytes);

/// A request that owns the bytes to which its fields point.
class WaitingRequest {
 public:
  WaitingRequest(const RouteMatch& path, http::RequestHead head, std::string_view body);
  WaitingRequest(const WaitingRequest&) = delete;
  WaitingRequest& operator=(const WaitingRequest&) = delete;

  const RouteMatch& path() const { return path_; }
  const http::RequestHead& head() const { return head_; }
  std::string_view body() const { return body_; }
  size_t bytes() const { return bytes_; }

 private:
  void own(std::string_view& text);

  std::forward_list<std::string> texts_;
  size_t bytes_ = 0;
  RouteMatch path_;
  http::RequestHead head_;
  std::string_view body_;
};

}  // namespace multiraft::rest
