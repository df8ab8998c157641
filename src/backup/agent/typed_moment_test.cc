#include "backup/agent/typed_moment.h"

#include <gtest/gtest.h>

#include <string>

#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

/// The time that the text means at noon on 31 January 2031, or the error.
std::string meaning_of(const std::string& text, const absl::TimeZone& zone = absl::UTCTimeZone()) {
  const Result<Moment> moment = typed_moment(text, zone);
  return moment ? time_text(moment->resolve(1'927'627'200'000)) : moment.status().message();
}

void expect_refusal(const std::string& text, const char* why,
                    const absl::TimeZone& zone = absl::UTCTimeZone()) {
  EXPECT_NE(meaning_of(text, zone).find(why), std::string::npos) << meaning_of(text, zone);
}

TEST(TypedMoment, OutputOfDateAndOfGo_IsAccepted) {
  for (const char* text :
       {"2031-01-31T12:00:00Z", "Fri Jan 31 12:00:00 UTC 2031", "Fri Jan 31 12:00:00 PM UTC 2031",
        "Fri 31 Jan 2031 12:00:00 PM UTC", "Fri 31 Jan 12:00:00 GMT 2031\n",
        "Fri Jan 31 03:00:00 PM +03 2031", "Fri, 31 Jan 2031 07:00:00 -0500",
        "Fri, 31 Jan 2031 12:00:00 GMT", "Sat Feb  1 12:00:00 AM +12 2031",
        "2031-01-31 12:00:00 +0000 UTC", "2031-01-31 15:00:00 +0300 +03",
        "2031-01-31 06:00:00.0004 -0600 CST m=+0.000012", "2031-01-31 12:00 GMT"}) {
    EXPECT_EQ(meaning_of(text), "2031-01-31T12:00:00.000Z") << text;
  }
}

// Seconds were taken for milliseconds in Dragonfly's issue 837.
TEST(TypedMoment, UnixTime_HasTheUnitThatItsLengthShows) {
  EXPECT_EQ(meaning_of("1927627200"), "2031-01-31T12:00:00.000Z");
  for (const char* text : {"@1927627200.25", "1927627200.250999999", "1927627200250",
                           "1927627200250999", "1927627200250999999"}) {
    EXPECT_EQ(meaning_of(text), "2031-01-31T12:00:00.250Z") << text;
  }
  for (const char* text : {"600", "2031", "20310131", "203101311200", "20310131120000", "@"}) {
    expect_refusal(text, "is not a time");
  }
}

TEST(TypedMoment, NamesInABackup_GiveTheirLastTime) {
  for (const char* text :
       {"20310131T120000.000Z", "20310131T120000Z", "20310131T120000.000Z-0a1b2c3d",
        "0000000007-20310131T120000.000Z-0a1b2c3d", "0000000012-20310131T120000.000Z",
        "backups/bases/20310131T120000.000Z-0a1b2c3d/",
        "s3://b/changes/20310130T000000.000Z-0a1b2c3d/0000000012-20310131T120000.000Z"}) {
    EXPECT_EQ(meaning_of(text), "2031-01-31T12:00:00.000Z") << text;
  }
  expect_refusal("20310131T120000", "is not a time");
}

TEST(TypedMoment, RelativeTime_CountsBackFromNow) {
  EXPECT_EQ(meaning_of("now"), "2031-01-31T12:00:00.000Z");
  for (const char* text : {"90m ago", "1h30m ago", "1.5h ago", "90 minutes ago", "-90m", "now-90m",
                           "1 hour 30 min ago", "5400s ago"}) {
    EXPECT_EQ(meaning_of(text), "2031-01-31T10:30:00.000Z") << text;
  }
  EXPECT_EQ(meaning_of("100000 days ago"), "1970-01-01T00:00:00.000Z");
}

TEST(TypedMoment, AmbiguousText_IsRefused) {
  expect_refusal("6m", "write '6m ago'");
  expect_refusal("Fri Jan 31 12:00:00 2031", "no time zone");
  expect_refusal("2031-01-31 12:00:00", "no time zone");
  expect_refusal("Fri Jan 31 12:00:00 CST 2031", "several offsets");
  for (const char* text : {"",
                           "ago",
                           "-",
                           "6 ago",
                           "-6",
                           "6M ago",
                           "6 months ago",
                           "-6m ago",
                           "+6m",
                           "now+6m",
                           "yesterday",
                           "12:00",
                           "2031-01-31",
                           "01/02/2031 12:00 UTC",
                           "Jan 31 12:00:00 UTC",
                           "Feb 30 12:00:00 UTC 2031",
                           "Jan 31 13:00:00 PM UTC 2031",
                           "9999999999999d ago",
                           "2031-01-31 12:00:00+01:00 UTC",
                           "2031-01-31T12:00:00Z CET"}) {
    expect_refusal(text, "is not a time");
  }
}

// TiDB's issue 32251 is about the hour that a clock shows twice.
TEST(TypedMoment, Abbreviation_IsAcceptedOnlyForTheLocalZone) {
  absl::TimeZone chicago;
  absl::TimeZone shanghai;
  ASSERT_TRUE(absl::LoadTimeZone("America/Chicago", &chicago)) << "install tzdata";
  ASSERT_TRUE(absl::LoadTimeZone("Asia/Shanghai", &shanghai));
  EXPECT_EQ(meaning_of("Fri Jan 31 06:00:00 CST 2031", chicago), "2031-01-31T12:00:00.000Z");
  EXPECT_EQ(meaning_of("2031-01-31 20:00:00.5 CST", shanghai), "2031-01-31T12:00:00.500Z");
  EXPECT_EQ(meaning_of("Sun Nov  3 01:30:00 CDT 2024", chicago), "2024-11-03T06:30:00.000Z");
  EXPECT_EQ(meaning_of("Sun Nov  3 01:30:00 CST 2024", chicago), "2024-11-03T07:30:00.000Z");
  expect_refusal("Sun Mar 10 02:30:00 CST 2024", "several offsets", chicago);
  expect_refusal("Fri Jan 31 06:00:00 CDT 2031", "several offsets", chicago);
}

}  // namespace
}  // namespace multiraft::agent
