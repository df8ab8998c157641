#pragma once
// Writing a large response as JSON takes the worker much longer than reading it. So responses and
// events go through the worker's scheduler, like reads, and Raft never waits behind many of them.

#include <cstddef>
#include <memory>

#include "base/limits.h"
#include "base/task.h"
#include "http/body_stream.h"
#include "http/exchange.h"
#include "keyspace/router.h"

namespace multiraft::rest {

/// What a response is made of.
struct ResponseSize {
  size_t bytes = 0;        ///< Of keys and values, with a fixed amount for each item.
  bool is_charged = true;  ///< The values are counted in the request's account already.

  /// Otherwise writing it costs about as much as parsing its request.
  bool is_large() const { return bytes >= 16 * limits::kKiB; }
};

template <class T>
ResponseSize size_of(http::Exchange&, const T&) {
  return {};
}
ResponseSize size_of(http::Exchange& exchange, const service::ReadAnswer& answer);
ResponseSize size_of(http::Exchange& exchange, const service::ScanAnswer& answer);
ResponseSize size_of(http::Exchange& exchange, const service::WriteAnswer& answer);
ResponseSize size_of(http::Exchange& exchange, const keyspace::BatchAnswer& answer);
ResponseSize size_of(http::Exchange& exchange, const keyspace::RefreshAnswer& answer);

/// Calls `respond`, which must finish the exchange, now or in a later turn. It is not called if the
/// client has gone, or if the request gets a refusal instead.
void respond_in_turn(http::ExchangePtr exchange, const ResponseSize& size,
                     Callback<void(http::ExchangePtr)> respond);

/// The same stream, whose parts are made in turn. `exchange` must own it.
std::unique_ptr<http::BodyStream> stream_in_turn(http::Exchange& exchange,
                                                 std::unique_ptr<http::BodyStream> stream);

}  // namespace multiraft::rest
