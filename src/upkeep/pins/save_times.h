#pragma once
// Estimates when the rows of a range were saved, because a saved row has a revision but no time.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kv/pins/pin.h"

namespace multiraft::upkeep {

/// Samples of RangeDescriptor::saved_through, which become sparser with their age. An estimate is
/// rather too late than too early: rows from before the first sample get the time of that sample.
class SaveTimes {
 public:
  static constexpr size_t kSamplesMax = 64;

  /// Also forgets the samples that none of `pins` needs.
  void note(kv::Revision saved_through, kv::WallTime now, const kv::Pins& pins);
  /// For the new half of a split.
  void inherit(const SaveTimes& parent);
  /// `now` if the revision is above all samples.
  kv::WallTime time_of(kv::Revision revision, kv::WallTime now) const;
  size_t size() const { return samples_.size(); }

 private:
  struct Sample {
    kv::Revision through;
    kv::WallTime at;
  };

  void drop_least_useful(const kv::Pins& pins);

  std::vector<Sample> samples_;  ///< Revisions ascend, and times do not descend.
};

}  // namespace multiraft::upkeep
