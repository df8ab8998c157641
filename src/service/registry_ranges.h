#pragma once
// Implements RangeDirectory with the index in the registry. find() and find_below() prefer hints
// that are newer; list() and get() show the index alone. On the thread of one worker.

#include <utility>

#include "cluster/controller.h"
#include "service/range_hints.h"

namespace multiraft::service {

class RegistryRanges final : public RangeDirectory {
 public:
  /// Both must outlive this object.
  RegistryRanges(const cluster::Controller* controller, const env::Clock* clock)
      : controller_(controller), clock_(clock) {}

  /// A replica on this node has these borders.
  void learn(KeyRange range) { hints_.add(std::move(range), clock_->now()); }

  std::optional<KeyRange> find(std::string_view key) const override;
  std::optional<KeyRange> find_below(std::string_view end) const override;
  std::vector<KeyRange> list(std::string_view start, size_t limit) const override;
  size_t count() const override;
  std::optional<KeyRange> get(GroupId id) const override;

 private:
  const cluster::Controller* const controller_;
  const env::Clock* const clock_;
  RangeHints hints_;
};

}  // namespace multiraft::service
