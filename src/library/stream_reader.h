#pragma once
// Lets a thread of the program wait for the events of a merged watch, which lives on a worker.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keyspace/watch/watches.h"
#include "library/routed_call.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

/// For the stream of a feed.
struct FeedSource {
  std::string name;
  uint64_t session = 0;
  bool reports_progress = false;
  bool reports_idle = false;
  std::optional<uint32_t> part{};
};

/// One merged watch. Use it from one thread at a time.
class StreamReader {
 public:
  /// What ends the wait of next().
  enum class Wake : uint8_t { kForChanges, kForAnyEvent };
  struct Delivery {
    std::vector<KeyEvent> events;  ///< Changes and positions.
    Status end{};                  ///< Why nothing will follow.
  };

  explicit StreamReader(Gate gate);
  StreamReader(const StreamReader&) = delete;
  StreamReader& operator=(const StreamReader&) = delete;
  ~StreamReader();

  /// Call it once, with a valid span and position. Returns the position at which the stream begins.
  /// kNotFound: the changes are gone, or the position is from another timeline.
  Result<KeyWatchPosition> open(const KeySpan& span, const KeyWatchPosition& from,
                                int64_t checkpoint_ns, const std::optional<FeedSource>& feed = {});
  /// Only after open() has succeeded, and until a delivery has ended the stream.
  Delivery next(int64_t timeout_ms, Wake wake);

 private:
  class OnWorker;

  Result<KeyWatchPosition> open_on_worker(const KeySpan& span, const KeyWatchPosition& from,
                                          int64_t checkpoint_ns,
                                          const std::optional<FeedSource>& feed);

  const Gate gate_;
  const uint32_t worker_;
  std::shared_ptr<OnWorker> reader_;
};

}  // namespace multiraft::library
