#pragma once
// The body of GET .../watch: sends changes as server-sent events.

#include <memory>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "http/body_stream.h"
#include "http/message.h"
#include "service/watch/watch.h"

namespace multiraft::rest {

/// Tells the client to reconnect, starting after the last event it has received.
inline constexpr std::string_view kLaggingEvent = "event: lagging\ndata: {}\n\n";
inline constexpr std::string_view kProgressEvent = "event: progress\ndata: {}\n\n";

/// Makes `events` the body of the response.
void send_events(http::Response& response, std::unique_ptr<http::BodyStream> events);

/// Keeps the text of the last event. Thousands of clients may watch the same key: the text is made
/// once, and all share its memory. One per worker, used on its thread.
class LastEvent {
 public:
  /// The event for the only change of a batch. Null if it is not worth keeping, or if there is no
  /// memory for it.
  const http::BodyPiece* find_or_make(const service::Watch::Batch& batch,
                                      const std::shared_ptr<MemoryBudget>& budget);

 private:
  /// Identifies the memory of the change. Even if that is freed, it cannot be mistaken for another
  /// one as long as this exists.
  std::weak_ptr<const void> owner_;
  const char* change_ = nullptr;  ///< Start of the change.
  http::BodyPiece event_;
};

class WatchStream final : public http::BodyStream {
 public:
  /// Events are counted in `budget` until the client has received them.
  WatchStream(std::unique_ptr<service::Watch> watch, std::shared_ptr<MemoryBudget> budget,
              std::shared_ptr<LastEvent> last)
      : watch_(std::move(watch)), budget_(std::move(budget)), last_(std::move(last)) {}

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override;

 private:
  const std::unique_ptr<service::Watch> watch_;
  const std::shared_ptr<MemoryBudget> budget_;
  const std::shared_ptr<LastEvent> last_;
};

}  // namespace multiraft::rest
