#pragma once
// A watch of keys in several ranges. Each range is watched on its own, here or on another node, and
// the events are merged into one stream. A part that ends, because its range was split or its node
// has failed, is opened again where it was. See docs/adr/0031.

#include <string>

#include "rest/forwarder.h"
#include "rest/watch_position.h"
#include "service/service.h"

namespace multiraft::rest {

/// All of it must outlive the request.
struct RangeCallContext {
  service::Service& service;
  Forwarder& forwarder;
  Caller caller;
};

/// Watches the keys in [start, end) after `from`, or from now on if that is empty. Answers once all
/// ranges are being watched.
void watch_ranges(const RangeCallContext& context, http::ExchangePtr exchange,
                  const std::string& start, const std::string& end, const WatchPosition& from);

}  // namespace multiraft::rest
