#pragma once
// A table, history or queue behaves differently when it is full, and a simulated cluster is too
// small to fill any of them. So the simulator may shrink each such limit to a handful of entries.

#include <cstddef>
#include <functional>
#include <string_view>
#include <utility>

namespace multiraft {

/// For tests. While this object exists, it decides every limit_of() in the process, so that all
/// replicas agree. Create it before the code under test starts, and destroy it afterwards.
class SmallLimits {
 public:
  /// Gets the arguments of limit_of(), and must return the same result for the same name.
  using Choose = std::function<size_t(std::string_view name, size_t usual, size_t least)>;

  explicit SmallLimits(Choose choose) : choose_(std::move(choose)) { current_ = this; }
  ~SmallLimits() { current_ = nullptr; }
  SmallLimits(const SmallLimits&) = delete;
  SmallLimits& operator=(const SmallLimits&) = delete;

 private:
  friend size_t limit_of(std::string_view name, size_t usual, size_t least);

  static inline const SmallLimits* current_ = nullptr;
  const Choose choose_;
};

/// Returns `usual`, except in tests. `least` is the smallest value with which the code works.
inline size_t limit_of(std::string_view name, size_t usual, size_t least = 1) {
  const SmallLimits* const small = SmallLimits::current_;
  return small == nullptr ? usual : small->choose_(name, usual, least);
}

}  // namespace multiraft
