#include "env/posix/run_command.h"

#include <gtest/gtest.h>

namespace multiraft::env {
namespace {

TEST(RunCommandTest, Output_IsReturnedOnlyAfterASuccess) {
  EXPECT_EQ(*run_command("cat; printf '%s|' 'a b' c"), "a b|c|");
  EXPECT_EQ(run_command("echo a; exit 3").status().message(),
            "the command has exited with status 3");
  EXPECT_EQ(run_command("kill -PIPE $$").status().message(), "the command was ended by signal 13");
}

TEST(RunCommandTest, EndlessCommand_IsEndedAtALimit) {
  EXPECT_EQ(run_command("exec yes").status().code(), StatusCode::kTooLarge);
  EXPECT_EQ(run_command("exec sleep 1000 >&-", {.timeout_ns = kMillisecond}).status().code(),
            StatusCode::kUnavailable);
}

}  // namespace
}  // namespace multiraft::env
