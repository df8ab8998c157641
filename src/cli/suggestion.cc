#include "cli/suggestion.h"

#include <algorithm>
#include <utility>

namespace multiraft::cli {
namespace {

constexpr std::pair<std::string_view, std::string_view> kWordsOfOthers[] = {
    {"delete", "del"},    {"rm", "del"},        {"remove", "del"},       {"set", "put"},
    {"list", "scan"},     {"ls", "scan"},       {"status", "health"},    {"rm", "remove"},
    {"delete", "remove"}, {"remove", "delete"}, {"rm", "delete"},        {"get", "show"},
    {"add", "create"},    {"create", "add"},    {"add", "set"},          {"restore", "backup"},
    {"dump", "export"},   {"load", "import"},   {"count-only", "count"}, {"rollback", "backup"},
    {"undo", "rollback"}};

/// Insertions, deletions, replacements and swaps of neighbours.
size_t edits_between(std::string_view a, std::string_view b) {
  std::vector<std::vector<size_t>> edits(a.size() + 1, std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) {
    for (size_t j = 0; j <= b.size(); ++j) {
      size_t& least = edits[i][j] = i + j;
      if (i == 0 || j == 0) continue;
      least = std::min({edits[i - 1][j] + 1, edits[i][j - 1] + 1,
                        edits[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        least = std::min(least, edits[i - 2][j - 2] + 1);
      }
    }
  }
  return edits.back().back();
}

}  // namespace

std::string suggestion_for(std::string_view word, const std::vector<std::string>& candidates) {
  for (const auto& [theirs, ours] : kWordsOfOthers) {
    if (word == theirs && std::ranges::count(candidates, ours) > 0) return std::string(ours);
  }
  std::string best;
  size_t fewest = word.size() <= 4 ? 2 : 3;
  for (const std::string& candidate : candidates) {
    const bool is_its_beginning = word.size() >= 3 && candidate.starts_with(word);
    const size_t edits = is_its_beginning ? 1 : edits_between(word.substr(0, 64), candidate);
    if (edits >= fewest) continue;
    fewest = edits;
    best = candidate;
  }
  return best;
}

}  // namespace multiraft::cli
