#pragma once
// The state of a state machine, as an enumeration whose transitions are asserted:
//
//   step_.advance({Step::kAsking, Step::kPausing}, Step::kWriting);
//
// Assert only what the code itself guarantees. A callback that can arrive late, and a message from
// another node, must test the state with is() instead.

#include <algorithm>
#include <initializer_list>
#include <string>

#include "base/assert.h"

namespace multiraft {

/// A failed check aborts, and names the caller's line and the number of the actual state.
template <class Enum>
class CheckedState {
 public:
  using States = std::initializer_list<Enum>;

  explicit CheckedState(Enum first) : now_(first) {}

  bool is(Enum state) const { return now_ == state; }
  bool is(States states) const { return std::ranges::find(states, now_) != states.end(); }

  void expect(States states, const char* file = __builtin_FILE(),
              int line = __builtin_LINE()) const {
    if (!is(states)) [[unlikely]]
      fail(file, line);
  }
  void advance(States from, Enum to, const char* file = __builtin_FILE(),
               int line = __builtin_LINE()) {
    expect(from, file, line);
    now_ = to;
  }
  /// For the final state, which may follow any other one, but is entered only once.
  void finish(Enum last, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
    if (is(last)) [[unlikely]]
      fail(file, line);
    now_ = last;
  }

 private:
  [[noreturn]] void fail(const char* file, int line) const {
    const std::string actual = "the state has the number " + std::to_string(static_cast<int>(now_));
    assert_failed("the state allows this step", actual.c_str(), file, line);
  }

  Enum now_;
};

}  // namespace multiraft
