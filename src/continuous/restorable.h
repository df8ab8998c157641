#pragma once
// What a follower may claim about its location, and a cheap test of whether that still holds.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "continuous/catalog.h"

namespace multiraft::continuous {

/// The last restore points that no damage divides, in their order.
std::vector<Point> intact_points(const Catalog& catalog);

/// Marks the file that a message of `verify` names, if it exists. That `verify` may have had no
/// right to write, and may know the location by another address.
void mark_named_file(storage::Storage& storage, const std::string& message);

/// Lists a few of the directories that the newest point needs. One thread at a time.
class Sampler {
 public:
  /// `plan` is from `catalog`.
  void expect(const Catalog& catalog, const RestorePlan& plan);
  /// True if the segment of `tip`, the base, or one of the other directories in turn has lost a
  /// file, or has got a mark from `verify`.
  Result<bool> has_changed(storage::Storage& storage, const Point& tip);

 private:
  /// With the numbers of their files. The base is the first.
  std::vector<std::pair<std::string, size_t>> directories_;
  size_t turn_ = 0;
  size_t suspects_ = 0;  ///< In the segment of the tip.
};

}  // namespace multiraft::continuous
