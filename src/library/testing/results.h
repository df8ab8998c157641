#pragma once

#include <gtest/gtest.h>

#include <utility>

#include "multiraft/status.h"

namespace multiraft {

/// Ends the test program with the error, because nothing could go on without the value.
template <class T>
T value_of(Result<T> result) {
  EXPECT_TRUE(result) << result.status().to_string();
  return std::move(*result);
}

}  // namespace multiraft
