#pragma once
// The agent's own verification of the contents of its location.

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/routine.h"
#include "backup/agent/scrub_planner.h"
#include "backup/agent/verify.h"
#include "backup/agent/workplace.h"
#include "base/backoff.h"

namespace multiraft::agent {

/// Reads all files in passes on its own thread, as a ScrubPlanner allows it, and marks and reports
/// damage as `backup verify` does. The next agent continues an unfinished pass. Below cluster
/// version 7 it does nothing.
class Scrubber {
 public:
  /// `place` outlives it.
  explicit Scrubber(Workplace& place);
  /// End the turn first.
  ~Scrubber() { thread_.stop(); }

  /// For each catalog that has a restore point; the first one starts the work. Any thread.
  void take_stock(const Catalog& catalog);

 private:
  env::MonotonicTime step();
  /// Begins or continues a pass. Returns when it has ended, or to be called again after a fault.
  Status read_on();
  /// Nothing if the rest of the pass is intact.
  Result<std::optional<Finding>> find_fault(const Catalog& catalog);
  Status advance(const RunId& directory, uint64_t files);
  Status report_result(const Catalog& catalog, bool is_end_of_pass);
  Status store_progress();
  void report_progress();

  Workplace& place_;
  env::Clock& clock_;
  std::atomic<uint64_t> expected_bytes_{0};
  // -- Used on the thread.
  ScrubPlanner planner_;
  Backoff pauses_{env::kSecond, 30 * env::kSecond};
  std::optional<Finding> unconfirmed_;  ///< It has been seen only once.
  std::vector<Finding> findings_;       ///< Of this pass.
  bool is_report_owed_ = false;
  Routine thread_;
};

}  // namespace multiraft::agent
