#pragma once
// Encoder and Decoder for the fields that commands and messages are made of. A type lists its
// fields once, in a function template fields(io, value), and both directions follow it:
//
//   template <class Io, MaybeConst<Span> T>
//   void fields(Io& io, T& span) {
//     io(span.start, span.end, span.limit);
//     io.require(span.limit > 0);
//   }
//
// The function must be in the namespace of the type or in `multiraft`, and not in an unnamed one.
// An enumeration whose values start at 0 says which is the last one: last_of(Enum). The element of
// a list says how many bytes it takes at least: kEncodedBytesMin.

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/bytes.h"
#include "base/version_range.h"
#include "multiraft/types.h"

namespace multiraft {

template <class T, class Record>
concept MaybeConst = std::same_as<std::remove_const_t<T>, Record>;

template <class Tag>
void takes_id(const StrongId<Tag>&);
/// A StrongId, or a type that is derived from one.
template <class T>
concept IsId = requires(T id) {
  takes_id(id);
};

struct FieldEncoder {
  static constexpr bool kDecodes = false;
  explicit FieldEncoder(ByteWriter& to) : out(to) {}
  ByteWriter& out;

  template <class... T>
  void operator()(const T&... values) {
    (field(values), ...);
  }
  /// Only the decoder checks.
  void require(bool) {}

 private:
  void field(const StateDirId& uuid) { (*this)(uuid.high, uuid.low); }
  void field(const VersionRange& range) { (*this)(range.min, range.max); }
  void field(const std::string& text) { out.sized(text); }
  void field(std::string_view text) { out.sized(text); }
  template <class T>
  void field(const std::optional<T>& value) {
    field(value.has_value());
    if (value) field(*value);
  }
  template <class T>
  void field(const std::vector<T>& values) {
    out.u32(static_cast<uint32_t>(values.size()));
    for (const T& value : values) field(value);
  }
  template <class T>
  void field(const T& value) {
    if constexpr (std::is_enum_v<T> || std::is_same_v<T, bool>) {
      out.u8(static_cast<uint8_t>(value));
    } else if constexpr (std::is_integral_v<T>) {
      out.number(value);
    } else if constexpr (IsId<T>) {
      out.u64(value.value);
    } else {
      fields(*this, value);
    }
  }
};

/// Fails the reader on anything malformed. Never reserves more than the bytes at hand can hold.
struct FieldDecoder {
  static constexpr bool kDecodes = true;
  explicit FieldDecoder(ByteReader& from) : in(from) {}
  ByteReader& in;

  template <class... T>
  void operator()(T&... values) {
    (field(values), ...);
  }
  void require(bool holds) {
    if (!holds) in.fail();
  }

 private:
  void field(StateDirId& uuid) { (*this)(uuid.high, uuid.low); }
  void field(VersionRange& range) {
    (*this)(range.min, range.max);
    require(range.is_valid());
  }
  void field(std::string& text) { text = in.sized(); }
  void field(std::string_view& text) { text = in.sized(); }
  void field(bool& flag) { flag = at_most(1) == 1; }
  template <class T>
  void field(std::optional<T>& value) {
    value.reset();
    if (at_most(1) == 1) field(value.emplace());
  }
  template <class T>
  void field(std::vector<T>& values) {
    const uint32_t count = in.u32();
    require(count <= in.remaining() / bytes_min<T>());
    values.resize(in.failed() ? 0 : count);
    for (T& value : values) field(value);
  }
  template <class T>
  void field(T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(at_most(static_cast<uint8_t>(last_of(T{}))));
    } else if constexpr (std::is_integral_v<T>) {
      value = in.number<T>();
    } else if constexpr (IsId<T>) {
      value.value = in.u64();
    } else {
      fields(*this, value);
    }
  }

  uint8_t at_most(uint8_t max) {
    const uint8_t number = in.u8();
    require(number <= max);
    return in.failed() ? 0 : number;
  }
  template <class T>
  static constexpr size_t bytes_min() {
    if constexpr (std::is_same_v<T, std::string>) {
      return sizeof(uint32_t);
    } else if constexpr (std::is_integral_v<T> || IsId<T>) {
      return sizeof(T);
    } else {
      return T::kEncodedBytesMin;
    }
  }
};

/// The bytes of these values, one after the other.
template <class... T>
std::string encode_fields(const T&... values) {
  std::string bytes;
  ByteWriter out(bytes);
  FieldEncoder{out}(values...);
  return bytes;
}

/// False unless `bytes` are exactly these values.
template <class... T>
[[nodiscard]] bool decode_fields(std::string_view bytes, T&... values) {
  ByteReader in(bytes);
  FieldDecoder{in}(values...);
  return in.complete();
}

}  // namespace multiraft
