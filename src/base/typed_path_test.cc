#include "base/typed_path.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace multiraft {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(LocalPath, UrlOrDash_IsRefused_WithTheWayToMeanIt) {
  for (const char* path : {"-", " - ", "s3://bucket/x", "S3://bucket", "gs://b", "file:///backups",
                           "file:/backups", "git+ssh://host/x", "me@host:/backups", " s3://b"}) {
    const Status refused = check_local_path(path);
    EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument) << path;
    EXPECT_THAT(refused.message(), HasSubstr("./")) << path;
  }
}

TEST(LocalPath, OtherNames_Pass) {
  for (const char* path : {"", "/", "./-", "-x", "a/-", "./s3://bucket/x", "/mnt/s3://x", "a:b",
                           "backup-2027-01-31T23:59:59", "23:59/backup", "/dev/stdin"}) {
    EXPECT_TRUE(check_local_path(path).is_ok()) << path;
  }
}

TEST(LocalPath, PasswordInAUrl_IsNotRepeated) {
  for (const char* path : {"s3://key:secret@bucket/x", "me:secret@host:/x"}) {
    EXPECT_THAT(check_local_path(path).message(), Not(HasSubstr("secret"))) << path;
  }
}

}  // namespace
}  // namespace multiraft
