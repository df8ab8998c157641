// Gives skipped_tests_test.py a real report of GoogleTest. ctest does not run this program.

#include <gtest/gtest.h>

namespace multiraft {
namespace {

TEST(Sample, test_Skips) { GTEST_SKIP() << "needs a camel"; }

}  // namespace
}  // namespace multiraft
