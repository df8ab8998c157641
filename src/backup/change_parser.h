#pragma once
// Turns the events of a stream into changes, on other threads while further events arrive.

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "backup/change_reader.h"
#include "base/mutex.h"
#include "client/event_stream.h"
#include "env/env.h"

namespace multiraft::backup {

/// One caller at a time. A stream with few changes between its positions starts no thread.
class ChangeParser {
 public:
  /// `env` outlives it.
  explicit ChangeParser(env::Environment& env) : env_(env) {}
  ~ChangeParser();

  /// For the events `put`, `delete` and `delete_span`.
  void add(const client::ServerEvent& event);
  /// Blocks. The changes since the last call, in order; nullopt if one of them is malformed.
  std::optional<std::vector<KeyChange>> take();

 private:
  struct Chunk;

  void hand_over();

  env::Environment& env_;
  std::vector<std::shared_ptr<Chunk>> chunks_;  ///< Only the last one is not handed over.
  size_t next_thread_ = 0;
  Mutex mutex_;
  Condition parsed_;
  size_t unparsed_ MR_GUARDED_BY(mutex_) = 0;
  std::vector<std::unique_ptr<env::Executor>> threads_;
};

}  // namespace multiraft::backup
