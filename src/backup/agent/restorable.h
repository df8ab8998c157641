#pragma once
// What an agent may claim about its location, and a cheap test of whether that still holds.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "backup/agent/catalog.h"

namespace multiraft::agent {

/// The last restore points that no damage divides, in their order.
std::vector<Point> intact_points(const Catalog& catalog);

/// Lists a few of the directories that the restore points need. One thread at a time.
class Sampler {
 public:
  /// `plan` is that of the newest point of `catalog`.
  void expect(const Catalog& catalog, const RestorePlan& plan);
  /// True if a segment is gone, or if a directory has lost a file or has got a mark. Each call
  /// lists the segment of `tip`, its base, the bases with which chains begin, and in turn one other
  /// directory of the newest point and one of the older points.
  Result<bool> has_changed(storage::Storage& storage, const Point& tip);

 private:
  /// With the numbers of their files.
  using Directories = std::vector<std::pair<std::string, size_t>>;

  void expect_older(const Catalog& catalog, const RunId& newest_base);

  Directories newest_;  ///< The base is the first.
  Directories first_bases_;
  Directories older_;
  std::vector<std::string> older_segments_;  ///< Their sorted names.
  size_t turn_ = 0;
  size_t suspects_ = 0;  ///< In the segment of the tip.
};

}  // namespace multiraft::agent
