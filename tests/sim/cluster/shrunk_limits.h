#pragma once
// Shrinks some of the tables, histories and queues of the nodes to a handful of entries, so that a
// short run reaches the code that evicts and refuses.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/prng.h"
#include "base/small_limits.h"
#include "settings.h"

namespace multiraft::sim {

/// The seed decides which limits shrink, and how far. They stay so while this object exists.
class ShrunkLimits {
 public:
  /// `settings` must outlive this object.
  explicit ShrunkLimits(const Settings& settings);

  /// The shrunk limits that the run has used so far, for a report. Empty if there are none.
  std::string describe() const;

 private:
  bool shrinks(std::string_view family, Prng& random) const;
  size_t choose(std::string_view name, size_t usual, size_t least);

  const Settings& settings_;
  std::map<std::string, size_t, std::less<>> chosen_;  ///< 0: it is not shrunk.
  SmallLimits limits_;
};

}  // namespace multiraft::sim
