#pragma once
// Which sources a program was built from. Users of this header link mr_commit.

namespace multiraft {

/// Twelve digits of the git commit, followed by "-modified" if tracked files differed from it.
/// "unknown" if the sources came neither from a clone nor from `git archive`.
const char* built_commit();

}  // namespace multiraft
