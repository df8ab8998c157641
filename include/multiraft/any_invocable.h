#pragma once
// absl::AnyInvocable, the type of the library's callbacks.

// Debian's Abseil includes <ciso646>, about which the standard library would warn in your program.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wcpp"
#include <absl/functional/any_invocable.h>
#pragma GCC diagnostic pop
