#pragma once
// Formats a list of ids like "7, 8, 9, 10, 11 and 4 more".

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace multiraft::service {

class NameList {
 public:
  /// `remark` follows the id.
  template <class Id>
  void add(Id id, std::string_view remark = {}) {
    if (++count_ > kNamedMax) return;
    if (count_ > 1) text_ += ", ";
    text_ += to_string(id);
    text_ += remark;
  }
  uint64_t count() const { return count_; }
  std::string text() const {
    return count_ > kNamedMax ? text_ + " and " + std::to_string(count_ - kNamedMax) + " more"
                              : text_;
  }
  /// Adds "WHAT: IDS. ADVICE" to `problems`, unless the list is empty.
  void report(std::vector<std::string>& problems, const std::string& what,
              const char* advice) const {
    if (count_ > 0) problems.push_back(what + ": " + text() + ". " + advice);
  }

 private:
  static constexpr uint64_t kNamedMax = 5;

  std::string text_;
  uint64_t count_ = 0;
};

}  // namespace multiraft::service
