#pragma once
// Keys that consist of several values and sort by them, in FoundationDB's tuple encoding. All types
// here are plain values, which need no node.

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "multiraft/key_span.h"
#include "multiraft/status.h"

namespace multiraft {

namespace internal {
template <class T, class... Types>
concept OneOf = (std::same_as<T, Types> || ...);

template <class T>
concept TupleInteger = std::integral<T> && sizeof(T) <= sizeof(uint64_t) &&
                       !OneOf<T, bool, char, wchar_t, char8_t, char16_t, char32_t>;
}  // namespace internal

class TupleElement;

/// The elements of a key, as in `Tuple{17, "ada"}`.
using Tuple = std::vector<TupleElement>;

/// Any bytes in a tuple. A plain string counts as text, and must be valid UTF-8.
struct TupleBytes {
  std::string bytes{};

  friend bool operator==(const TupleBytes&, const TupleBytes&) = default;
};

/// A UUID in a tuple.
struct TupleUuid {
  std::array<uint8_t, 16> bytes{};

  friend bool operator==(const TupleUuid&, const TupleUuid&) = default;
};

/// A tuple within a tuple, as in `Tuple{1, NestedTuple{{2, 3}}}`, up to 32 levels deep.
struct NestedTuple {
  Tuple elements;

  bool operator==(const NestedTuple& other) const;
};

/// One value of a tuple. It converts implicitly from each type that a tuple can hold.
class TupleElement {
 public:
  /// Elements of different types sort in this order. An integer is a uint64_t only if it is too
  /// large for an int64_t.
  using Value = std::variant<std::nullptr_t, TupleBytes, std::string, NestedTuple, int64_t,
                             uint64_t, double, bool, TupleUuid>;

  TupleElement(std::nullptr_t = nullptr) {}
  TupleElement(TupleBytes bytes) : value_(std::move(bytes)) {}
  TupleElement(std::string text) : value_(std::move(text)) {}
  TupleElement(std::string_view text) : value_(std::string(text)) {}
  TupleElement(const char* text) : value_(std::string(text)) {}
  TupleElement(NestedTuple nested) : value_(std::move(nested)) {}
  TupleElement(TupleUuid uuid) : value_(uuid) {}
  /// Only these exact types convert, so that a pointer does not become a bool, or a char a number.
  template <internal::OneOf<double, bool> T>
  TupleElement(T value) : value_(value) {}
  template <internal::TupleInteger T>
  TupleElement(T number) : value_(static_cast<int64_t>(number)) {
    if (!std::in_range<int64_t>(number)) value_.emplace<uint64_t>(static_cast<uint64_t>(number));
  }

  // If these are inlined, GCC's -Wmaybe-uninitialized reports false positives in users' programs.
  TupleElement(const TupleElement& other);
  TupleElement(TupleElement&& other) noexcept;
  TupleElement& operator=(const TupleElement& other);
  TupleElement& operator=(TupleElement&& other) noexcept;

  const Value& value() const { return value_; }

  /// Returns null if the element has another type. Use integer() for integers.
  template <class T>
  const T* get_if() const {
    return std::get_if<T>(&value_);
  }

  /// Returns nothing if the element is not an integer, or does not fit into a T.
  template <class T = int64_t>
  std::optional<T> integer() const {
    if (const auto* n = get_if<int64_t>(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    if (const auto* n = get_if<uint64_t>(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    return std::nullopt;
  }

  /// Doubles compare as usual: -0.0 equals 0.0 although their keys differ, and NaN equals nothing.
  bool operator==(const TupleElement& other) const;

 private:
  Value value_;
};

/// Turns tuples into keys with a common prefix. The keys sort element by element.
class Subspace {
 public:
  explicit Subspace(std::string prefix = {}) : prefix_(std::move(prefix)) {}

  /// The bytes with which all keys of the subspace begin.
  const std::string& prefix() const { return prefix_; }

  /// Returns the key of a tuple. kInvalidArgument: a text is not valid UTF-8, or the tuple is
  /// nested too deeply.
  Result<std::string> pack(const Tuple& tuple) const;
  /// Returns the tuple of a key that pack() has made. kInvalidArgument: the key is not in this
  /// subspace, or is malformed.
  Result<Tuple> unpack(std::string_view key) const;
  /// Returns the span of this tuple and of all longer ones that begin with it. Fails like pack().
  Result<KeySpan> span(const Tuple& tuple = {}) const;
  /// Returns whether the key is in span(). Such a key may still be malformed.
  bool contains(std::string_view key) const;
  /// Returns the subspace whose prefix is the key of this tuple. Fails like pack().
  Result<Subspace> subspace(const Tuple& tuple) const;

 private:
  std::string prefix_;
};

}  // namespace multiraft
