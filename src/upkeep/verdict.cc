#include "upkeep/verdict.h"

#include <algorithm>
#include <optional>

namespace multiraft::upkeep {

Verdict judge(const std::map<NodeId, uint64_t>& hashes, const raft::ConfState& conf) {
  const auto has_reported = [&](ReplicaId member) { return hashes.contains(member.node()); };
  std::map<uint64_t, size_t> votes;
  for (const ReplicaId voter : conf.voters) {
    if (has_reported(voter)) ++votes[hashes.at(voter.node())];
  }
  std::optional<uint64_t> agreed;
  for (const auto& [hash, count] : votes) {
    // The majority is counted among all voters, not among those that have reported, so later
    // reports of other members cannot overturn it.
    if (hash != kDamagedState && 2 * count > conf.voters.size()) agreed = hash;
  }
  Verdict verdict;
  verdict.complete = std::ranges::all_of(conf.voters, has_reported) &&
                     std::ranges::all_of(conf.learners, has_reported);
  verdict.majority = agreed.has_value();
  verdict.disputed = !verdict.known() && std::ranges::any_of(hashes, [&](const auto& report) {
    return report.second == kDamagedState || report.second != hashes.begin()->second;
  });
  if (!verdict.known()) return verdict;
  for (const auto& [node, hash] : hashes) {
    if (hash != agreed) verdict.differ.push_back(node);
  }
  return verdict;
}

}  // namespace multiraft::upkeep
