#pragma once
// The bodies of GET .../watch: they send changes as server-sent events.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/memory_budget.h"
#include "http/body_stream.h"
#include "http/exchange.h"
#include "http/message.h"
#include "keyspace/watch/watches.h"
#include "rest/charged_text.h"
#include "rest/forwarder.h"
#include "rest/watch/position_text.h"
#include "service/watch/watch.h"

namespace multiraft::rest {

/// Makes `events` the body of the response.
void send_events(http::Exchange& exchange, std::unique_ptr<http::BodyStream> events);

/// Keeps the text of the last event. Thousands of clients may watch the same key: the text is made
/// once, and all share its memory. One per worker, used on its thread.
class LastEvent {
 public:
  /// The event for the only change of a batch. Null if it is not worth keeping, or if there is no
  /// memory for it.
  const http::BodyPiece* find_or_make(const service::Watch::Batch& batch,
                                      std::string_view id_prefix,
                                      const std::shared_ptr<MemoryBudget>& budget);

 private:
  /// Identifies the memory of the change. Even if that is freed, it cannot be mistaken for another
  /// one as long as this exists.
  std::weak_ptr<const void> owner_;
  const char* change_ = nullptr;  ///< Start of the change.
  std::string id_prefix_;
  http::BodyPiece event_;
};

/// The changes of a replica here.
class WatchStream final : public http::BodyStream {
 public:
  /// Events are counted in `budget` until the client has received them. Each id begins with
  /// `id_prefix`.
  WatchStream(std::unique_ptr<service::Watch> watch, std::shared_ptr<MemoryBudget> budget,
              std::shared_ptr<LastEvent> last, std::string id_prefix)
      : watch_(std::move(watch)),
        budget_(std::move(budget)),
        last_(std::move(last)),
        id_prefix_(std::move(id_prefix)) {}

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override;

 private:
  const std::unique_ptr<service::Watch> watch_;
  const std::shared_ptr<MemoryBudget> budget_;
  const std::shared_ptr<LastEvent> last_;
  const std::string id_prefix_;
};

/// The changes of any ranges, on any nodes.
class MergedStream final : public http::BodyStream {
 public:
  enum class Form : uint8_t {
    kOneRange,     ///< The events look like those of a WatchStream.
    kRanges,       ///< Only `progress` has an id, which is the position.
    kCheckpoints,  ///< Like kRanges, but with `checkpoint` events, and with the expiry of keys.
  };

  /// `exchange` owns the stream. `is_new`: the client has no position yet, and gets one before
  /// anything else.
  MergedStream(std::unique_ptr<keyspace::ChangeStream> changes, Form form, IdFormat ids,
               bool is_new, http::Exchange& exchange, Forwarder& timer);

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override;

 private:
  void write_batch(TextWriter& out);

  const std::unique_ptr<keyspace::ChangeStream> changes_;
  const Form form_;
  const IdFormat ids_;
  http::Exchange& exchange_;
  Forwarder& timer_;
  std::optional<keyspace::ChangeBatch> batch_;  ///< It waits for memory.
  bool is_last_batch_ = false;
  bool is_pausing_ = false;
  int pauses_ = 0;
  Lifetime lifetime_;
};

}  // namespace multiraft::rest
