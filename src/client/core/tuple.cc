// docs/formats/tuples.md specifies the encoding for all languages.

#include "multiraft/tuple.h"

#include <bit>
#include <cmath>
#include <cstring>
#include <format>

#include "base/utf8.h"

namespace multiraft {
namespace {
namespace tuple_codec {

constexpr uint8_t kNull = 0x00;
constexpr uint8_t kBytes = 0x01;
constexpr uint8_t kText = 0x02;
constexpr uint8_t kNested = 0x05;
constexpr uint8_t kLongNegative = 0x0b;
/// An integer has this code plus its number of bytes, or minus that number if it is negative.
constexpr uint8_t kZero = 0x14;
constexpr uint8_t kLongPositive = 0x1d;
constexpr uint8_t kFloat = 0x21;
constexpr uint8_t kFalse = 0x26;
constexpr uint8_t kTrue = 0x27;
constexpr uint8_t kUuid = 0x30;

/// It follows each zero that does not end a string or a nested tuple.
constexpr char kEscape = '\xff';
constexpr int kDepthMax = 32;
constexpr uint64_t kSignBit = uint64_t{1} << 63;
constexpr uint64_t kNanBits = uint64_t{0x7ff8} << 48;

/// Appends elements to a key.
class Writer {
 public:
  explicit Writer(std::string& key) : key_(key) {}

  Status write(const Tuple& tuple) {
    put(tuple);
    if (problem_.empty()) return Status::ok();
    return {StatusCode::kInvalidArgument, "cannot pack the tuple, because an element " + problem_};
  }

 private:
  void put(std::nullptr_t) {
    put_code(kNull);
    if (depth_ > 0) key_ += kEscape;
  }
  void put(const TupleBytes& value) { put_escaped(kBytes, value.bytes); }
  void put(const std::string& text) {
    if (!is_utf8(text)) problem_ = "is not valid UTF-8; pass TupleBytes instead";
    put_escaped(kText, text);
  }
  void put(const NestedTuple& nested) {
    if (depth_ == kDepthMax) {
      problem_ = std::format("is nested more than {} levels deep; flatten it", kDepthMax);
      return;
    }
    put_code(kNested);
    ++depth_;
    put(nested.elements);
    --depth_;
    key_ += '\0';
  }
  void put(const Tuple& tuple) {
    for (const TupleElement& element : tuple) {
      std::visit([this](const auto& value) { put(value); }, element.value());
    }
  }
  void put(int64_t number) {
    const auto bits = static_cast<uint64_t>(number);
    if (number >= 0) return put(bits);
    const int size = size_of(-bits);
    put_code(kZero - size);
    put_big_endian(~-bits, size);
  }
  void put(uint64_t number) {
    put_code(kZero + size_of(number));
    put_big_endian(number, size_of(number));
  }
  void put(double number) {
    const uint64_t bits = std::isnan(number) ? kNanBits : std::bit_cast<uint64_t>(number);
    put_code(kFloat);
    put_big_endian((bits & kSignBit) != 0 ? ~bits : bits ^ kSignBit, 8);
  }
  void put(bool value) { put_code(value ? kTrue : kFalse); }
  void put(const TupleUuid& uuid) {
    put_code(kUuid);
    key_.append(reinterpret_cast<const char*>(uuid.bytes.data()), uuid.bytes.size());
  }

  static int size_of(uint64_t magnitude) { return (71 - std::countl_zero(magnitude)) / 8; }

  void put_code(int code) { key_ += static_cast<char>(code); }

  void put_big_endian(uint64_t bits, int size) {
    for (int i = size - 1; i >= 0; --i) key_ += static_cast<char>(bits >> (8 * i));
  }

  void put_escaped(uint8_t code, std::string_view content) {
    put_code(code);
    while (!content.empty()) {
      if (content.front() == '\0') {
        key_ += '\0';
        key_ += kEscape;
        content.remove_prefix(1);
      } else {
        const std::string_view run = content.substr(0, content.find('\0'));
        key_ += run;
        content.remove_prefix(run.size());
      }
    }
    key_ += '\0';
  }

  std::string& key_;
  int depth_ = 0;
  std::string problem_;
};

/// Unpacks a key. In each method, `start` is the position of the element's type code, which is
/// already read.
class Reader {
 public:
  Reader(std::string_view key, size_t at) : key_(key), at_(at) {}

  Status read(Tuple& tuple, int depth) {
    const size_t first = at_;
    while (at_ < key_.size()) {
      const size_t start = at_++;
      if (depth > 0 && key_[start] == '\0' && !skip_escape()) return Status::ok();
      MR_RETURN_IF_ERROR(read_element(tuple, start, depth));
    }
    return depth > 0 ? truncated(first - 1) : Status::ok();
  }

 private:
  Status read_element(Tuple& tuple, size_t start, int depth) {
    const auto code = static_cast<uint8_t>(key_[start]);
    if (code > kLongNegative && code < kLongPositive) return read_integer(tuple, start, code);
    switch (code) {
      case kNull:
        tuple.emplace_back(nullptr);
        return Status::ok();
      case kFalse:
      case kTrue:
        tuple.emplace_back(code == kTrue);
        return Status::ok();
      case kBytes:
      case kText:
        return read_string(tuple, start, code);
      case kFloat:
        return read_float(tuple, start);
      case kUuid:
        return read_uuid(tuple, start);
      case kNested:
        return read_nested(tuple, start, depth);
      case kLongNegative:
      case kLongPositive:
        return malformed(start, "is an integer in the unsupported long form");
      default:
        return malformed(start, std::format("has the unsupported type code {:#04x}", code));
    }
  }

  Status read_integer(Tuple& tuple, size_t start, uint8_t code) {
    const bool is_negative = code < kZero;
    const auto size = static_cast<size_t>(is_negative ? kZero - code : code - kZero);
    const uint8_t mask = is_negative ? 0xff : 0;
    if (!has(size)) return truncated(start);
    if (size > 0 && static_cast<uint8_t>(key_[at_]) == mask) {
      return malformed(start, "is an integer that is not in its shortest form");
    }
    const uint64_t magnitude = take_big_endian(size, mask);
    if (!is_negative) {
      tuple.emplace_back(magnitude);
    } else if (magnitude <= kSignBit) {
      tuple.emplace_back(static_cast<int64_t>(-magnitude));
    } else {
      return malformed(start, "is an integer outside the range from -2^63 to 2^64 - 1");
    }
    return Status::ok();
  }

  Status read_string(Tuple& tuple, size_t start, uint8_t code) {
    std::string content;
    for (;;) {
      if (!has(1) || key_[at_] != '\0') {
        const size_t zero = key_.find('\0', at_);
        if (zero == std::string_view::npos) return truncated(start);
        content += key_.substr(at_, zero - at_);
        at_ = zero;
      }
      ++at_;
      if (!skip_escape()) break;
      content += '\0';
    }
    if (code == kBytes) {
      tuple.emplace_back(TupleBytes{std::move(content)});
    } else if (is_utf8(content)) {
      tuple.emplace_back(std::move(content));
    } else {
      return malformed(start, "is not valid UTF-8");
    }
    return Status::ok();
  }

  Status read_float(Tuple& tuple, size_t start) {
    if (!has(8)) return truncated(start);
    const uint64_t bits = take_big_endian(8, 0);
    tuple.emplace_back(std::bit_cast<double>((bits & kSignBit) != 0 ? bits ^ kSignBit : ~bits));
    return Status::ok();
  }

  Status read_uuid(Tuple& tuple, size_t start) {
    TupleUuid uuid;
    if (!has(uuid.bytes.size())) return truncated(start);
    std::memcpy(uuid.bytes.data(), &key_[at_], uuid.bytes.size());
    at_ += uuid.bytes.size();
    tuple.emplace_back(uuid);
    return Status::ok();
  }

  Status read_nested(Tuple& tuple, size_t start, int depth) {
    if (depth == kDepthMax) {
      return malformed(start, std::format("is nested more than {} levels deep", kDepthMax));
    }
    NestedTuple nested;
    MR_RETURN_IF_ERROR(read(nested.elements, depth + 1));
    tuple.emplace_back(std::move(nested));
    return Status::ok();
  }

  bool has(size_t bytes) const { return key_.size() - at_ >= bytes; }

  bool skip_escape() {
    if (!has(1) || key_[at_] != kEscape) return false;
    ++at_;
    return true;
  }

  /// Flips the bits of `mask` in each byte.
  uint64_t take_big_endian(size_t size, uint8_t mask) {
    uint64_t number = 0;
    for (const char byte : key_.substr(at_, size)) {
      number = number << 8 | static_cast<uint8_t>(byte ^ mask);
    }
    at_ += size;
    return number;
  }

  static Status truncated(size_t start) { return malformed(start, "is truncated"); }

  static Status malformed(size_t start, std::string_view problem) {
    return {StatusCode::kInvalidArgument,
            std::format("cannot unpack the key, because the element at byte {} {}; keep only "
                        "packed tuples under the prefix of a subspace",
                        start, problem)};
  }

  std::string_view key_;
  size_t at_;
};

}  // namespace tuple_codec
}  // namespace

bool NestedTuple::operator==(const NestedTuple& other) const = default;

TupleElement::TupleElement(const TupleElement& other) = default;
TupleElement::TupleElement(TupleElement&& other) noexcept = default;
TupleElement& TupleElement::operator=(const TupleElement& other) = default;
TupleElement& TupleElement::operator=(TupleElement&& other) noexcept = default;

bool TupleElement::operator==(const TupleElement& other) const = default;

Result<std::string> Subspace::pack(const Tuple& tuple) const {
  std::string key = prefix_;
  MR_RETURN_IF_ERROR(tuple_codec::Writer(key).write(tuple));
  return key;
}

Result<Tuple> Subspace::unpack(std::string_view key) const {
  if (!contains(key)) {
    return Status(StatusCode::kInvalidArgument,
                  "cannot unpack the key, because it is not in this subspace; use the subspace "
                  "that has packed it");
  }
  Tuple tuple;
  tuple.reserve(4);  // Most keys then need one allocation.
  MR_RETURN_IF_ERROR(tuple_codec::Reader(key, prefix_.size()).read(tuple, 0));
  return tuple;
}

Result<KeySpan> Subspace::span(const Tuple& tuple) const {
  const Result<std::string> start = pack(tuple);
  if (!start) return start.status();
  // No element begins with this byte. After a string, it would continue the string.
  return KeySpan{*start, *start + tuple_codec::kEscape};
}

bool Subspace::contains(std::string_view key) const {
  return key.starts_with(prefix_) && !key.substr(prefix_.size()).starts_with(tuple_codec::kEscape);
}

Result<Subspace> Subspace::subspace(const Tuple& tuple) const {
  Result<std::string> key = pack(tuple);
  if (!key) return key.status();
  return Subspace(std::move(*key));
}

}  // namespace multiraft
