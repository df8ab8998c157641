#pragma once
// Formats a list of ids like "7, 8, 9, 10, 11 and 4 more".

#include <cstdint>
#include <string>
#include <string_view>

namespace multiraft::service {

class NameList {
 public:
  /// `remark` follows the id.
  template <class Id>
  void add(Id id, std::string_view remark = {}) {
    add_named(id, [&] { return text_of(id).append(remark); });
  }
  /// Shows the result of `name()` in place of the id. Calls it only for entries that are shown.
  template <class Id, class Name>
  void add_named(Id id, const Name& name) {
    if (++count_ > kNamedMax) return;
    if (count_ == 1) first_ = text_of(id);
    if (count_ > 1) text_ += ", ";
    text_ += name();
  }
  uint64_t count() const { return count_; }
  /// The first id, for use in a command.
  const std::string& first() const { return first_; }
  std::string text() const {
    return count_ > kNamedMax ? text_ + " and " + std::to_string(count_ - kNamedMax) + " more"
                              : text_;
  }

 private:
  static constexpr uint64_t kNamedMax = 5;

  static std::string text_of(const std::string& name) { return name; }
  template <class Id>
  static std::string text_of(const Id& id) {
    return to_string(id);
  }

  std::string text_;
  std::string first_;
  uint64_t count_ = 0;
};

}  // namespace multiraft::service
