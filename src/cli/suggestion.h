#pragma once
// Guesses what a mistyped word was meant to be.

#include <string>
#include <string_view>
#include <vector>

namespace multiraft::cli {

/// The candidate that is nearest to `word`, or that other tools name so; empty if none is near.
std::string suggestion_for(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace multiraft::cli
