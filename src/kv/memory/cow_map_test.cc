#include "kv/memory/cow_map.h"

#include <gtest/gtest.h>

#include <iterator>
#include <map>
#include <string>

#include "base/prng.h"

namespace multiraft::kv {
namespace {

using Model = std::map<std::string, std::string>;

void put(CowMap& map, std::string_view key, std::string_view value) {
  map.put(SharedBytes::copy_of(key), SharedBytes::copy_of(value));
}

Model contents(const CowMap& map) {
  Model out;
  std::string last;
  for (auto at = map.begin(); !at.at_end(); at.advance()) {
    EXPECT_TRUE(out.empty() || last < at->key.view());
    last = at->key.view();
    out[last] = at->value.view();
  }
  EXPECT_EQ(out.size(), map.size());
  return out;
}

Model contents_backwards(const CowMap& map) {
  Model out;
  for (auto at = map.end(); at.retreat();) {
    out[std::string(at->key.view())] = at->value.view();
  }
  return out;
}

std::string key_of(uint64_t n) { return "key" + std::to_string(n); }

TEST(CowMap, Empty_AllQuestions_FindNothing) {
  const CowMap map;
  EXPECT_TRUE(map.begin().at_end());
  EXPECT_EQ(map.find("a"), nullptr);
  EXPECT_FALSE(map.end().retreat());
}

TEST(CowMap, RandomWrites_AgainstModel_AgreeAndFrozenCopiesStay) {
  for (uint64_t seed = 0; seed < 40; ++seed) {
    Prng random(seed);
    const uint64_t keys = random.between(1, 600);
    const bool mostly_erase = random.chance(0.3);
    CowMap map;
    Model model;
    std::vector<std::pair<CowMap, Model>> frozen;
    for (uint64_t step = 1; step <= 2'000; ++step) {
      const std::string key = key_of(random.below(keys));
      if (random.chance(mostly_erase && step > 1'000 ? 0.8 : 0.3)) {
        EXPECT_EQ(map.erase(key), model.erase(key) == 1);
      } else {
        put(map, key, std::to_string(step));
        model[key] = std::to_string(step);
      }
      if (random.chance(0.005)) frozen.emplace_back(map.freeze(), model);
      const std::string probe = key_of(random.below(keys));
      const auto at = map.lower_bound(probe);
      const auto expected = model.lower_bound(probe);
      ASSERT_EQ(at.at_end(), expected == model.end());
      if (!at.at_end()) {
        ASSERT_EQ(at->key.view(), expected->first);
      }
      ASSERT_EQ(map.find(probe) != nullptr, model.contains(probe));
      ASSERT_EQ(map.count(at, map.end()),
                static_cast<size_t>(std::distance(expected, model.end())));
    }
    EXPECT_EQ(contents(map), model) << seed;
    EXPECT_EQ(contents_backwards(map), model) << seed;
    for (const auto& [copy, then] : frozen) EXPECT_EQ(contents(copy), then) << seed;
  }
}

// The first leaf takes every key below the keys of the second one, even after it was emptied.
TEST(CowMap, FirstLeafEmptied_SmallerKeysPut_StayInOrder) {
  CowMap map;
  Model model;
  const auto put_number = [&](uint64_t n) {
    const std::string key = std::to_string(n);
    put(map, key, "v");
    model[key] = "v";
  };
  for (uint64_t n = 1'000; n < 1'200; ++n) put_number(n);
  for (uint64_t n = 1'000; n < 1'100; ++n) {
    map.erase(std::to_string(n));
    model.erase(std::to_string(n));
  }
  for (uint64_t n = 100; n < 1'100; n += 3) put_number(n);
  EXPECT_EQ(contents(map), model);
}

TEST(CowMap, AllErased_PutAgain_Works) {
  CowMap map;
  for (uint64_t n = 0; n < 300; ++n) put(map, key_of(n), "v");
  for (uint64_t n = 0; n < 300; ++n) EXPECT_TRUE(map.erase(key_of(n)));
  EXPECT_EQ(map.size(), 0u);
  EXPECT_TRUE(map.begin().at_end());
  put(map, "a", "v");
  EXPECT_EQ(contents(map), (Model{{"a", "v"}}));
}

}  // namespace
}  // namespace multiraft::kv
