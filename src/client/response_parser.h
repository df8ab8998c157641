#pragma once
// Parses an HTTP/1.x response with Boost.Beast while its bytes arrive. Only response_parser.cc
// includes Beast.

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "multiraft/client.h"

namespace multiraft::client {

class ResponseParser {
 public:
  /// Called by feed() and finish(): `head` once, then `body` for each piece, without chunk
  /// headers.
  struct Events {
    std::function<void(Response head)> on_head;
    std::function<void(std::string_view bytes)> on_body;
  };

  /// `answers_head`: the request was a HEAD, so the response has no body.
  ResponseParser(bool answers_head, Events events);
  ~ResponseParser();

  /// Processes the next bytes of the stream. kCorruption: not an HTTP response, or its body has a
  /// coding such as gzip. The parser must then not be used again.
  Status feed(std::string_view bytes);
  /// The connection has ended. kUnavailable if the response is incomplete.
  Status finish();

  bool has_head() const;
  bool is_complete() const;
  /// After the response: true if the connection can be used for another request.
  bool keeps_alive() const;

 private:
  class Impl;

  const bool answers_head_;
  const Events events_;
  std::unique_ptr<Impl> impl_;
  std::string unparsed_;
};

}  // namespace multiraft::client
