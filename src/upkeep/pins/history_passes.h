#pragma once
// Passes over the saved rows of ranges, which trim the garbage and measure the rest.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/clock.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "upkeep/pins/history_use.h"

namespace multiraft::upkeep {

struct PassResult {
  HistoryUse use;
  /// The time of reading, as far as it found no garbage. Repeating the pass would take it again.
  int64_t wasted_ns = 0;
  uint64_t stored_bytes = 0;  ///< KvReader::history_bytes() at its last page.
};

/// Works on the first worker of the host, and reads on the pool. The passes take turns page by
/// page, so a large history delays no other. Must outlive the host.
class HistoryPasses {
 public:
  /// Gets nothing if a read or a trim has failed, or the range has changed its boundaries.
  using Done = Callback<void(std::optional<PassResult>)>;

  HistoryPasses(host::NodeHost& host, const env::Clock& clock) : host_(host), clock_(clock) {}

  /// `range` is the descriptor of `reader`. `done` never comes before this returns.
  void begin(GroupId group, kv::RangeDescriptor range, std::shared_ptr<const kv::KvReader> reader,
             Done done);
  /// Abandons all passes, without calling them back.
  void stop();

 private:
  struct Pass;
  using PassPtr = std::shared_ptr<Pass>;

  void read_pages();
  void take_page(const PassPtr& pass, Result<kv::HistoryPage> page, int64_t read_ns);
  void trim(const PassPtr& pass, std::vector<std::string> rows, kv::Revision cleared);
  void proceed(const PassPtr& pass);

  host::NodeHost& host_;
  const env::Clock& clock_;
  std::deque<PassPtr> ready_;  ///< For their next page.
  size_t reads_ = 0;
  size_t trims_ = 0;
  bool is_stopped_ = false;
};

}  // namespace multiraft::upkeep
