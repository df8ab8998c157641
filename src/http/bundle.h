#pragma once
// A bundle is one request that carries several small ones, which run at the same time. Its response
// carries theirs, in the order in which they finish. docs/reference/http.md has the format.

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "base/memory_budget.h"
#include "env/executor.h"
#include "http/body_stream.h"
#include "http/exchange.h"
#include "http/message.h"

namespace multiraft::http {

class Connection;

inline constexpr std::string_view kBundleType = "application/vnd.multiraft.bundle";
inline constexpr size_t kBundleRequestsMax = 64;
/// A GET with a larger response is refused with kBodyTooLarge, because all later responses of its
/// bundle would have to wait until the client has received it.
inline constexpr size_t kBundledReadBytesMax = 16 * limits::kKiB;
/// What a bundle is charged for each request until the response is sent. It covers the exchange,
/// and the command or response that is too small for a charge of its own.
inline constexpr size_t kBundledRequestChargeBytes = 2 * kChargedBytesMin;

struct BundledRequest {
  RequestHead head;
  std::string_view body;
};

/// Splits the body of a bundle. Each request inherits the headers of `outer` that identify the
/// sender, and its time limits unless it has its own. Returns what is wrong, or an empty string.
std::string parse_bundle(const RequestHead& outer, std::string_view body,
                         std::vector<BundledRequest>& requests);

/// The body of a bundle's response. Used on the worker's thread. When it is destroyed because the
/// client has gone, it abandons the requests that have not finished.
class Bundle final : public BodyStream {
 public:
  /// Passes the requests to the handler of the connection, and finishes `outer` when the first of
  /// them finishes. Only from Handler::handle(). If the budget of `outer` has no room for them, it
  /// does nothing and returns false.
  [[nodiscard]] static bool start(Exchange& outer, std::span<const BundledRequest> requests);

  Bundle(Exchange& outer, std::shared_ptr<MemoryCharge> charge);
  ~Bundle() override;

  State next(size_t bytes_max, bool closing, std::vector<BodyPiece>& pieces) override;

  // -- For the exchanges of its requests.
  void finished(Exchange& exchange);
  void time_out_at(env::MonotonicTime time);

 private:
  void run(const BundledRequest& request);
  void time_out_late_requests();

  Exchange& outer_;  ///< Owns this object.
  Connection& connection_;
  env::Executor& executor_;
  const std::shared_ptr<MemoryCharge> charge_;
  std::vector<ExchangePtr> exchanges_;  ///< By number. Null once the response has been taken.
  std::vector<size_t> finished_;        ///< Numbers, in the order in which they have finished.
  size_t taken_ = 0;                    ///< How many of `finished_` next() has returned.
  env::TimerId timer_ = 0;
  env::MonotonicTime timer_at_ = kNeverDue;
};

}  // namespace multiraft::http
