#pragma once
// Limits a number of things that clients cause, such as requests or connections.

#include <cstddef>
#include <memory>
#include <utility>

#include "admission/account.h"
#include "admission/divided_limit.h"

namespace multiraft::admission {

/// A number of places, which is divided among the tenants. Thread-safe.
class Quota {
  struct Counts;

 public:
  /// Occupies places until it is destroyed, which may happen on any thread and after the quota has
  /// gone. False if it is empty.
  class Places {
   public:
    Places() = default;
    Places(Places&&) noexcept = default;
    Places& operator=(Places&& other) noexcept;
    ~Places() { release(); }

    explicit operator bool() const { return counts_ != nullptr; }

   private:
    friend class Quota;
    void release();

    std::shared_ptr<Counts> counts_;
    std::shared_ptr<const Tenant> tenant_;  ///< A tenant keeps its id only while it exists.
    size_t count_ = 0;
  };

  /// Refusals are counted as denials of `resource`.
  Quota(DividedLimit limit, Resource resource);
  /// The reserve for modest tenants is added to `limit`.
  Quota(size_t limit, Resource resource)
      : Quota(DividedLimit::with_reserve_above(limit), resource) {}

  /// Takes all of the places or none.
  [[nodiscard]] Places take(const Account& account, size_t count = 1);
  /// One place for holders that know nothing of quotas. Null if it is refused.
  [[nodiscard]] std::shared_ptr<const void> take_shared(const Account& account);
  /// Whether take() would succeed for one place. It counts no denial.
  bool has_room_for(const Account& account) const;
  size_t used() const;

 private:
  std::shared_ptr<Counts> counts_;
  Resource resource_;
};

}  // namespace multiraft::admission
