#pragma once
// Keeps several batches of `import` in flight while the next one is read from the file.

#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <vector>

#include "cli/rows/import_batch.h"
#include "cli/session.h"
#include "env/executor.h"

namespace multiraft::cli {

/// Batches that share a key are written in the order of send(), so that the last row wins. Used
/// on one thread, which must send no request through `session` until finish() has returned.
class ImportPipeline {
 public:
  /// Gets the number of rows, from the first that was sent, that have all been written.
  using Progress = std::function<void(uint64_t rows)>;

  ImportPipeline(Session& session, Progress progress);
  ~ImportPipeline();

  /// Waits until the batch may start. It ends with row number `last_row`. After a failure of an
  /// earlier batch, this returns that failure and sends nothing.
  Exit send(ImportBatch batch, uint64_t last_row);
  /// Waits for all batches. An unknown outcome outweighs other failures.
  Exit finish();

 private:
  /// A connection, and the thread that waits for its responses.
  struct Lane {
    std::unique_ptr<Session> session;  ///< Null: that of the command.
    std::unique_ptr<env::Executor> thread;
  };
  struct Flight {
    ImportBatch batch;
    uint64_t last_row;
    std::future<Exit> exit;
  };

  void add_lanes();
  bool must_wait(const ImportBatch& batch) const;
  void finish_oldest();

  Session& session_;
  const Progress progress_;
  std::vector<Lane> lanes_;
  std::deque<Flight> flights_;  ///< The oldest first.
  uint64_t started_ = 0;
  Exit exit_ = Exit::kOk;
};

}  // namespace multiraft::cli
