// Replays clients/tuples.json, and checks random tuples.

#include "multiraft/tuple.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <boost/json.hpp>
#include <charconv>
#include <cmath>
#include <compare>
#include <fstream>
#include <limits>

#include "base/prng.h"

namespace multiraft {
namespace {

namespace json = boost::json;

static_assert(!std::is_convertible_v<char, TupleElement>);
static_assert(!std::is_convertible_v<float, TupleElement>);
static_assert(!std::is_convertible_v<int*, TupleElement>);

json::array vectors(std::string_view name) {
  std::ifstream file(MULTIRAFT_TUPLE_VECTORS);
  const std::string text(std::istreambuf_iterator<char>(file), {});
  return json::parse(text, {}, {.max_depth = 64}).at(name).as_array();
}

template <class T>
T number_in(std::string_view text, auto... base) {
  T number{};
  EXPECT_EQ(std::from_chars(text.begin(), text.end(), number, base...).ptr, text.end()) << text;
  return number;
}

std::string from_hex(const json::value& value) {
  std::string digits(value.as_string());
  std::erase(digits, '-');
  std::string bytes;
  for (size_t i = 0; i < digits.size(); i += 2) {
    bytes += static_cast<char>(number_in<uint8_t>(digits.substr(i, 2), 16));
  }
  return bytes;
}

Tuple parsed(const json::value& elements);

TupleElement parsed_element(const json::value& value) {
  if (value.is_null()) return nullptr;
  if (value.is_bool()) return value.as_bool();
  if (value.is_string()) return std::string(value.as_string());
  if (value.is_array()) return NestedTuple{parsed(value)};
  const auto& [kind, content] = *value.as_object().begin();
  const std::string_view text = content.as_string();
  if (kind == "int" && text.starts_with('-')) return number_in<int64_t>(text);
  if (kind == "int") return number_in<uint64_t>(text);
  if (kind == "float") return number_in<double>(text);
  if (kind == "bytes") return TupleBytes{from_hex(content)};
  TupleUuid uuid;
  std::ranges::copy(from_hex(content), uuid.bytes.begin());
  return uuid;
}

Tuple parsed(const json::value& elements) {
  Tuple tuple;
  for (const json::value& value : elements.as_array()) tuple.push_back(parsed_element(value));
  return tuple;
}

/// The order that the manual promises, without the encoding.
std::strong_ordering order_of(const Tuple& left, const Tuple& right) {
  const auto compare = [](const TupleElement& a, const TupleElement& b) {
    if (a.value().index() != b.value().index()) return a.value().index() <=> b.value().index();
    const auto with_same_type = [&]<class T>(const T& x) -> std::strong_ordering {
      const T& y = *b.get_if<T>();
      if constexpr (std::same_as<T, std::nullptr_t>) {
        return std::strong_ordering::equal;
      } else if constexpr (std::same_as<T, NestedTuple>) {
        return order_of(x.elements, y.elements);
      } else if constexpr (requires { x.bytes; }) {
        return x.bytes <=> y.bytes;
      } else {
        return std::strong_order(x, y);
      }
    };
    return std::visit(with_same_type, a.value());
  };
  return std::lexicographical_compare_three_way(left.begin(), left.end(), right.begin(),
                                                right.end(), compare);
}

Tuple random_tuple(Prng& prng, int depth) {
  const auto some = [&](const std::vector<std::string>& choices) {
    std::string text;
    for (uint64_t i = prng.below(4); i > 0; --i) text += choices[prng.below(choices.size())];
    return text;
  };
  Tuple tuple(prng.below(4));
  for (TupleElement& element : tuple) {
    const uint64_t bits = prng.next();
    const auto number = std::bit_cast<double>(bits);
    switch (prng.below(10)) {
      case 0:
        element = TupleBytes{some({std::string(1, 0), "\x01", "a", "\xff"})};
        break;
      case 1:
        element = some({std::string(1, 0), "a", "\u00e9", "\uffff", "\U00010000"});
        break;
      case 2:
        element = NestedTuple{depth < 3 ? random_tuple(prng, depth + 1) : Tuple()};
        break;
      case 3:
        element = static_cast<int64_t>(bits) >> prng.below(64);
        break;
      case 4:
        element = bits;
        break;
      case 5:
        element = std::isnan(number) ? HUGE_VAL : number;
        break;
      case 6:
        element = std::copysign(0.0, number);
        break;
      case 7:
        element = bits % 2 == 0;
        break;
      case 8:
        element = std::bit_cast<TupleUuid>(std::array{bits, prng.next()});
        break;
      default:
        element = nullptr;
    }
  }
  return tuple;
}

void expect_refusal(const Status& status, std::string_view problem) {
  EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << problem;
  EXPECT_TRUE(status.message().contains(problem)) << status.message() << " lacks " << problem;
}

TEST(TupleTest, Vectors_ArePackedAndUnpacked) {
  for (const json::value& row : vectors("ordered")) {
    const Tuple tuple = parsed(row.at("tuple"));
    const std::string key = from_hex(row.at("key"));
    EXPECT_EQ(*Subspace().pack(tuple), key) << row;
    EXPECT_TRUE(std::is_eq(order_of(*Subspace().unpack(key), tuple))) << row;
  }
}

TEST(TupleTest, NanWithAnyBits_IsUnpacked_AndPackedAsOneKey) {
  const Subspace plain;
  for (const json::value& key : vectors("other_nans")) {
    EXPECT_EQ(*plain.pack(*plain.unpack(from_hex(key))),
              *plain.pack({std::numeric_limits<double>::quiet_NaN()}));
  }
}

TEST(TupleTest, MalformedKey_IsRefused) {
  for (const json::value& row : vectors("malformed")) {
    expect_refusal(Subspace().unpack(from_hex(row.at("key"))).status(),
                   row.at("error").as_string());
  }
  expect_refusal(Subspace().unpack(std::string(1'000'000, '\x05')).status(), "levels deep");
}

TEST(TupleTest, Span_HasTheTupleAndLongerOnes) {
  for (const json::value& row : vectors("spans")) {
    const Subspace outer(from_hex(row.at("prefix")));
    const Tuple tuple = parsed(row.at("tuple"));
    const Subspace inner = *outer.subspace(tuple);
    const KeySpan span{from_hex(row.at("start")), from_hex(row.at("end"))};
    EXPECT_EQ(*outer.span(tuple), span) << row;
    EXPECT_EQ(*inner.span(), span) << row;
    for (const json::value& key : row.at("inside").as_array()) {
      Tuple whole = tuple;
      whole.append_range(*inner.unpack(from_hex(key)));
      EXPECT_TRUE(*outer.unpack(from_hex(key)) == whole) << key;
    }
    for (const json::value& key : row.at("outside").as_array()) {
      expect_refusal(inner.unpack(from_hex(key)).status(), "not in this subspace");
    }
  }
}

TEST(TupleTest, ElementWithoutAnEncoding_IsRefused) {
  const Subspace plain;
  const Tuple deepest = *plain.unpack(std::string(32, '\x05') + std::string(32, '\0'));
  expect_refusal(plain.pack({NestedTuple{deepest}}).status(), "levels deep");
  expect_refusal(plain.pack({"\xed\xa0\x80", 1}).status(), "UTF-8");
  expect_refusal(plain.span({NestedTuple{{"\xff"}}}).status(), "UTF-8");
  expect_refusal(plain.subspace({"\xff"}).status(), "UTF-8");
}

TEST(TupleTest, Literals_HaveTheExpectedTypes) {
  const Subspace users("u/");
  EXPECT_EQ(*users.pack({0}), "u/\x14");
  EXPECT_EQ(*users.pack({2, true}), "u/\x15\x02\x27");
  EXPECT_EQ(*users.pack({"x", "y"}), std::string("u/\x02x\0\x02y\0", 8));
  EXPECT_EQ(*users.pack({NestedTuple{{nullptr}}}), std::string("u/\x05\0\xff\0", 6));
}

TEST(TupleTest, Integer_IsReadAsAnyTypeThatItFits) {
  const Tuple tuple{uint16_t{300}, -1, UINT64_MAX, true};
  EXPECT_TRUE(tuple[0] == TupleElement(300));
  EXPECT_EQ(tuple[0].integer<uint64_t>(), 300U);
  EXPECT_EQ(tuple[0].integer<uint8_t>(), std::nullopt);
  EXPECT_EQ(tuple[1].integer(), -1);
  EXPECT_EQ(tuple[1].integer<uint64_t>(), std::nullopt);
  EXPECT_EQ(tuple[2].integer<uint64_t>(), UINT64_MAX);
  EXPECT_EQ(tuple[2].integer(), std::nullopt);
  EXPECT_EQ(tuple[3].integer(), std::nullopt);
}

TEST(TupleTest, RandomTuples_RoundTrip_AndSortLikeTheirKeys) {
  const Subspace space("app/");
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Prng prng(seed);
    std::vector<Tuple> tuples;
    std::vector<std::string> keys;
    while (tuples.size() < 1000) {
      keys.push_back(*space.pack(tuples.emplace_back(random_tuple(prng, 0))));
    }
    std::ranges::sort(keys);
    std::ranges::sort(tuples, [](const Tuple& a, const Tuple& b) { return order_of(a, b) < 0; });
    for (size_t i = 0; i < keys.size(); ++i) {
      ASSERT_TRUE(std::is_eq(order_of(*space.unpack(keys[i]), tuples[i]))) << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace multiraft
