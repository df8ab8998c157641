#pragma once
// Finds the version that each object had at a time. It does no I/O.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/s3/responses.h"

namespace multiraft::s3 {

/// The id of a version for each key.
using VersionIds = std::map<std::string, std::string>;

/// Takes the pages of a listing in order. It needs memory only for the objects that existed at the
/// time, and for two pages.
class VersionChooser {
 public:
  explicit VersionChooser(int64_t time_ns) : time_ns_(time_ns) {}

  void add_page(const std::vector<ObjectVersion>& versions);
  /// An estimate of the memory of the result so far.
  size_t bytes() const { return bytes_; }
  VersionIds finish() &&;

 private:
  void settle_candidates();

  const int64_t time_ns_;
  /// The best version so far of each key on the last page, since the next one may have more.
  std::map<std::string, ObjectVersion> candidates_;
  VersionIds chosen_;
  size_t bytes_ = 0;
};

}  // namespace multiraft::s3
