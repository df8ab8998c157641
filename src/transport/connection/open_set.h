#pragma once
// Owns connections or transfers, which find their entry by their own address.

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

namespace multiraft::transport {

template <class T, class Value = std::shared_ptr<T>>
class OpenSet {
 public:
  void add(const T* object, Value value) {
    numbers_.emplace(object, ++last_number_);
    values_.emplace(last_number_, std::move(value));
  }
  bool contains(const T* object) const { return numbers_.contains(object); }
  const Value& at(const T* object) const { return values_.at(numbers_.at(object)); }
  size_t size() const { return values_.size(); }

  std::optional<Value> remove(const T* object) {
    const auto number = numbers_.extract(object);
    if (!number) return std::nullopt;
    return std::move(values_.extract(number.mapped()).mapped());
  }
  /// In the order of their addition. That of their addresses would differ between two runs of a
  /// simulation.
  std::map<uint64_t, Value> remove_all() {
    numbers_.clear();
    return std::exchange(values_, {});
  }

 private:
  absl::flat_hash_map<const T*, uint64_t> numbers_;
  std::map<uint64_t, Value> values_;
  uint64_t last_number_ = 0;
};

}  // namespace multiraft::transport
