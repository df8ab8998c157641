#pragma once
// Passes new events of this node (env/event_history.h) to one client.

#include <memory>
#include <vector>

#include "base/lifetime.h"
#include "base/task.h"
#include "env/event_history.h"
#include "env/executor.h"

namespace multiraft::service {

/// On one worker's thread, where `wake` is also called, whenever there are new events.
class EventWatch {
 public:
  /// `history`, `executor` and `clock` must outlive it.
  EventWatch(const env::EventHistory& history, env::Executor& executor, env::Clock& clock,
             uint64_t after, Task wake);
  EventWatch(const EventWatch&) = delete;
  EventWatch& operator=(const EventWatch&) = delete;

  /// Returns the next events, oldest first.
  std::vector<env::KeptEvent> take(size_t count);

 private:
  void look_later();

  const env::EventHistory& history_;
  env::Executor& executor_;
  env::Clock& clock_;
  uint64_t last_;
  Task wake_;
  Lifetime lifetime_;
};

}  // namespace multiraft::service
