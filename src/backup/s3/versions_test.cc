#include "backup/s3/versions.h"

#include <gtest/gtest.h>

#include <utility>

#include "env/clock.h"

namespace multiraft::s3 {
namespace {

ObjectVersion written(const char* key, const char* id, int64_t time_ns) {
  return {.key = key, .id = id, .modified_ns = time_ns};
}

ObjectVersion deleted(const char* key, int64_t time_ns, bool is_latest = false) {
  return {.key = key,
          .id = "marker",
          .modified_ns = time_ns,
          .is_delete_marker = true,
          .is_latest = is_latest};
}

VersionIds choose(const std::vector<ObjectVersion>& versions, int64_t time_ns, size_t page_size) {
  VersionChooser chooser(time_ns);
  std::vector<ObjectVersion> page;
  for (const ObjectVersion& version : versions) {
    page.push_back(version);
    if (page.size() < page_size) continue;
    chooser.add_page(std::exchange(page, {}));
    chooser.add_page({});
  }
  chooser.add_page(page);
  return std::move(chooser).finish();
}

// madisoft/s3-pit-restore#8 brought back objects that had been deleted before the time.
TEST(VersionChooserTest, AnyPageSize_GivesTheObjectsOfThatTime) {
  const std::vector<ObjectVersion> versions = {
      deleted("deleted after", 11),     written("deleted after", "1", 10),
      deleted("deleted before", 9),     written("deleted before", "2", 8),
      written("new", "3", 11),          written("overwritten", "6", 12),
      written("overwritten", "5", 7),   written("overwritten", "4", 7),
      written("written again", "8", 5), deleted("written again", 5),
      written("written again", "7", 3)};
  for (size_t page_size = 1; page_size <= versions.size(); ++page_size) {
    EXPECT_EQ(choose(versions, 10, page_size),
              (VersionIds{{"deleted after", "1"}, {"overwritten", "5"}, {"written again", "8"}}))
        << page_size;
  }
}

TEST(VersionChooserTest, MarkersThatAreListedSeparately_StillCount) {
  EXPECT_EQ(choose({written("a", "1", 1), written("b", "2", 1), written("c", "3", 2),
                    deleted("a", 2), deleted("b", 1, /*is_latest=*/true), deleted("c", 1)},
                   10, 1000),
            (VersionIds{{"c", "3"}}));
}

TEST(VersionChooserTest, DeletedObjects_TakeNoMemory) {
  VersionChooser chooser(10);
  for (const char* const key : {"a", "b", "c"}) {
    chooser.add_page({deleted(key, 2), written(key, "1", 1)});
  }
  EXPECT_EQ(chooser.bytes(), 0U);
}

Result<VersionPage> parse_page_with(const std::string& elements) {
  return parse_version_page("<ListVersionsResult>" + elements + "</ListVersionsResult>");
}

TEST(VersionPageTest, VersionsAndMarkers_KeepTheirOrder) {
  const Result<VersionPage> page = parse_page_with(
      "<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker>"
      "<NextVersionIdMarker>null</NextVersionIdMarker>"
      "<DeleteMarker><Key>a</Key><VersionId>2</VersionId><IsLatest>true</IsLatest>"
      "<LastModified>1970-01-01T00:00:02.500Z</LastModified></DeleteMarker>"
      "<Version><Owner><ID>o</ID></Owner><LastModified>1970-01-01T00:00:01Z</LastModified>"
      "<Key>a</Key><VersionId>null</VersionId><IsLatest>false</IsLatest></Version>");
  ASSERT_TRUE(page);
  EXPECT_EQ(page->next, (VersionMarker{"a", "null"}));
  EXPECT_EQ(page->versions,
            (std::vector{ObjectVersion{"a", "2", 2500 * env::kMillisecond, true, true},
                         written("a", "null", env::kSecond)}));
}

TEST(VersionPageTest, IncompleteListing_IsRefused) {
  const std::string end = "<IsTruncated>false</IsTruncated>";
  EXPECT_TRUE(parse_page_with(end));
  EXPECT_FALSE(parse_page_with(""));
  EXPECT_FALSE(parse_page_with("<IsTruncated>true</IsTruncated>"));
  EXPECT_FALSE(parse_page_with(end + "<Version><Key>a</Key><VersionId>1</VersionId></Version>"));
  // A service without versions ignores the query, and lists the present objects.
  EXPECT_FALSE(parse_version_page("<ListBucketResult>" + end + "</ListBucketResult>"));
}

}  // namespace
}  // namespace multiraft::s3
