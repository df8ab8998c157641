// Plants anomalies in small histories, and checks that the judge tells them from correct ones.

#include "serial_judge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"

namespace multiraft::sim {
namespace {

using ::testing::StartsWith;
using Event = SerialJudge::Event;

class SerialJudgeTest : public ::testing::Test {
 protected:
  SerialJudgeTest() { apply(kv::encode_claim("", "")); }

  void apply(const SharedBytes& command) {
    EXPECT_EQ(truth_.apply(kFirstRangeGroup, {LogIndex(++index_), Term(1), command.view()}), "");
  }
  /// Like all events here, it lasts from 10 to 20 unless a test changes that.
  Event put(const std::string& key, const std::string& value) {
    apply(kv::encode_put(key, value));
    return {.call_ns = 10, .return_ns = 20, .writes = {{key, value}}};
  }
  Event erase(const std::string& key) {
    apply(kv::encode_delete(key));
    Event event{10, 20};
    event.add_delete(key, true, truth_.versions(key).back().revision);
    return event;
  }
  static Event counting(Event event, uint64_t keys, bool held = true) {
    event.counts.push_back({"a", "m", keys, held});
    return event;
  }
  static Event adding(int64_t by, const std::string& sum) {
    return {.call_ns = 10, .return_ns = 20, .adds = {{"n+", by, sum}}};
  }
  std::string verdict(const std::vector<Event>& events) const {
    SerialJudge judge;
    for (const Event& event : events) judge.add(event);
    return judge.judge(truth_);
  }

  KeySpace truth_;
  uint64_t index_ = 0;
};

TEST_F(SerialJudgeTest, TwoInsertsIntoAnEmptySpan_AreAPhantom) {
  const Event first = counting(put("a", "1"), 0);
  Event second = put("b", "2");
  EXPECT_EQ(verdict({first, counting(second, 1)}), "");
  EXPECT_THAT(verdict({first, counting(second, 0)}), StartsWith("PHANTOM"));
  second.return_ns = SerialJudge::kUnknown;
  EXPECT_THAT(verdict({first, counting(second, 0)}), StartsWith("PHANTOM"));
}

TEST_F(SerialJudgeTest, TwoDeletesThatEachLeaveOneKey_AreAPhantom) {
  put("a", "1");
  put("b", "2");
  const Event first = counting(erase("a"), 2);
  const Event second = erase("b");
  EXPECT_EQ(verdict({first, counting(second, 1)}), "");
  EXPECT_THAT(verdict({first, counting(second, 2)}), StartsWith("PHANTOM"));
}

TEST_F(SerialJudgeTest, Count_MustSeeWhatWasAcknowledgedBeforeIt) {
  const Event insert = put("a", "1");
  put("m", "outside");
  EXPECT_EQ(verdict({insert, counting({15, 40}, 0), counting({15, 40}, 1, false)}), "");
  EXPECT_THAT(verdict({insert, counting({30, 40}, 0)}), StartsWith("PHANTOM"));
  EXPECT_THAT(verdict({insert, counting({30, 40}, 2)}), StartsWith("PHANTOM"));
  EXPECT_THAT(verdict({insert, counting({30, 40}, 1, false)}), StartsWith("PHANTOM"));
}

TEST_F(SerialJudgeTest, CountOfATransactionThatNeverHappened_IsIgnored) {
  EXPECT_EQ(verdict({counting({.writes = {{"a", "1"}}}, 7)}), "");
}

TEST_F(SerialJudgeTest, Add_MustBeAppliedOnce_ToTheLatestSum) {
  put("n+", "5");
  put("n+", "12");
  EXPECT_EQ(verdict({adding(5, "5"), adding(7, "12")}), "");
  EXPECT_THAT(verdict({adding(5, "5"), adding(7, "7")}), StartsWith("LOST"));
  EXPECT_THAT(verdict({adding(5, "5"), adding(12, "12")}), StartsWith("LOST"));
  EXPECT_THAT(verdict({adding(5, "5")}), StartsWith("INVENTED"));
  Event late = adding(5, "5");
  late.call_ns = late.return_ns = 30;
  EXPECT_THAT(verdict({late, adding(7, "12")}), StartsWith("NOT SERIALIZABLE"));
  put("n+", "19");
  EXPECT_THAT(verdict({adding(5, "5"), adding(7, "12")}), StartsWith("TWICE"));
}

TEST_F(SerialJudgeTest, AddsWithoutASum_FinishInAnyOrder_ButAReaderSeesAllEarlierOnes) {
  put("n+", "7");
  put("n+", "12");
  const Event first{.call_ns = 10, .return_ns = 20, .adds = {{"n+", 5, "", true}}};
  const Event second{.call_ns = 30, .return_ns = 40, .adds = {{"n+", 7, "", true}}};
  const auto reading = [](const std::string& sum) { return Event{15, 50, {{"n+", sum}}}; };
  EXPECT_EQ(verdict({first, second, reading("12")}), "");
  EXPECT_THAT(verdict({first, second, reading("7")}), StartsWith("NOT SERIALIZABLE"));
  const Event lost{.call_ns = 10, .return_ns = 20, .adds = {{"n+", 9, "", true}}};
  EXPECT_THAT(verdict({first, second, lost}), StartsWith("LOST"));
}

}  // namespace
}  // namespace multiraft::sim
