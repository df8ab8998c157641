#include "env/external_sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "base/prng.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_file_system.h"

namespace multiraft::env {
namespace {

using SorterRecords = std::vector<std::pair<std::string, std::string>>;
using Duplicates = ExternalSorter::Duplicates;

/// Many keys are repeated. A few keys are the longest, and a few values exceed a run's buffer.
SorterRecords random_records(Prng& random, uint64_t count) {
  SorterRecords records;
  for (uint64_t number = 0; number < count; ++number) {
    std::string key(random.below(3), static_cast<char>(random.next()));
    if (random.chance(0.01)) key.resize(ExternalSorter::kKeyBytesMax, 'k');
    std::string value = std::to_string(number);
    value.resize(random.below(random.chance(0.01) ? 70'000 : 300), static_cast<char>(number));
    records.emplace_back(std::move(key), std::move(value));
  }
  return records;
}

Result<SorterRecords> sort_externally(SimEnvironment& env, const SorterRecords& records,
                                      size_t buffer_bytes, Duplicates duplicates) {
  ExternalSorter sorter(env, "/work", buffer_bytes, duplicates);
  for (const auto& [key, value] : records) MR_RETURN_IF_ERROR(sorter.add(key, value));
  SorterRecords sorted;
  MR_RETURN_IF_ERROR(sorter.for_each([&](std::string_view key, std::string_view value) {
    if (sorted.empty()) {
      EXPECT_TRUE(env.disk().list("/work")->empty());
    }
    sorted.emplace_back(key, value);
    return Status::ok();
  }));
  return sorted;
}

TEST(ExternalSorter, RandomRecords_InAnyNumberOfRuns_ComeInStableOrder) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    Prng random(seed);
    SimEnvironment env(seed);
    ASSERT_TRUE(env.disk().create_directories("/work"));
    // From one run per record, which takes three merges, to no file at all.
    const size_t buffer_bytes = size_t{1} << (seed % 20 + 1);
    const SorterRecords records = random_records(random, random.below(800));

    SorterRecords all = records;
    std::ranges::stable_sort(all, {}, &SorterRecords::value_type::first);
    ASSERT_TRUE(*sort_externally(env, records, buffer_bytes, Duplicates::kKeepAll) == all)
        << "seed " << seed;
    std::map<std::string, std::string> last;
    for (const auto& [key, value] : records) last[key] = value;
    ASSERT_TRUE(*sort_externally(env, records, buffer_bytes, Duplicates::kKeepLast) ==
                SorterRecords(last.begin(), last.end()))
        << "seed " << seed;
  }
}

TEST(ExternalSorter, AnyFailedWrite_IsReportedBeforeARecordIsVisited) {
  // Each record is a run. With two files and their merge, that makes 4 + 20 + 2 operations.
  constexpr uint64_t kRecords = 20;
  constexpr uint64_t kOperations = 26;
  for (uint64_t nth = 1; nth <= kOperations + 1; ++nth) {
    SimEnvironment env;
    ASSERT_TRUE(env.disk().create_directories("/work"));
    env.disk().fail_operation(nth, SimFault::kNoSpace);
    ExternalSorter sorter(env, "/work", 1, Duplicates::kKeepAll);
    Status status;
    for (uint64_t i = 0; i < kRecords && status; ++i) status = sorter.add("k", "v");
    uint64_t visited = 0;
    const auto visit = [&](std::string_view, std::string_view) {
      ++visited;
      return Status::ok();
    };
    if (status) status = sorter.for_each(visit);
    EXPECT_EQ(visited, nth > kOperations ? kRecords : 0) << nth;
    EXPECT_EQ(status.message().find("set TMPDIR") == std::string::npos, nth > kOperations) << nth;
  }
}

TEST(ExternalSorter, FailedRead_IsAnError_AndNotAShorterResult) {
  Prng random(1);
  SimEnvironment env;
  ASSERT_TRUE(env.disk().create_directories("/work"));
  env.disk().fail_read(5);
  EXPECT_FALSE(sort_externally(env, random_records(random, 500), 50'000, Duplicates::kKeepAll));
}

}  // namespace
}  // namespace multiraft::env
