#include "node/epoch_rules.h"

#include <algorithm>

namespace multiraft::node {
namespace {

using state_dir::CopyEvidence;
using state_dir::EpochRecord;

/// Counts the voters that are in the same epoch as `own`, and whose record passes `test`.
template <class Test>
size_t count_in_epoch(const EpochRecord& own, const std::vector<NodeId>& voters,
                      const EpochRecords& records, Test test) {
  return static_cast<size_t>(std::ranges::count_if(voters, [&](NodeId voter) {
    const auto found = records.find(voter);
    return found != records.end() && found->second.number == own.number &&
           found->second.id == own.id && test(found->second);
  }));
}

}  // namespace

EpochRecord record_at_start(const state_dir::FoundEpoch& found, uint64_t declared_s) {
  EpochRecord record = found.record;
  if (declared_s != 0 && declared_s != record.declared_s) {
    record.declared_s = declared_s;
    record.evidence = CopyEvidence::kDeclared;
  } else if (found.is_copy && record.evidence == CopyEvidence::kNone) {
    record.evidence = CopyEvidence::kNoticed;
  }
  if (record.evidence != CopyEvidence::kNone) record.is_closed = true;
  return record;
}

EpochRecord record_in_epoch(EpochRecord record, const registry::Epoch& epoch) {
  // A recovery of the registry can take the numbers back, so a later time counts too.
  if (epoch.number <= record.number && epoch.began_ms <= record.began_ms) return record;
  // This epoch has begun after the copy was made, so it is the one that the copy needs. A new node
  // has no replicas from before it.
  if (epoch.cause == registry::EpochCause::kCopy && record.number != 0) {
    record.evidence = CopyEvidence::kNone;
    record.raise_ms = epoch.began_ms;
  }
  record.number = epoch.number;
  record.id = epoch.id;
  record.began_ms = epoch.began_ms;
  return record;
}

CopyVerdict decide_about_copy(const EpochRecord& own, const std::vector<NodeId>& voters,
                              const EpochRecords& records) {
  const auto count = [&](CopyEvidence evidence) {
    return count_in_epoch(own, voters, records, [evidence](const EpochRecord& each) {
      return each.evidence == evidence;
    });
  };
  const size_t copies = count(CopyEvidence::kNoticed);
  if (own.evidence == CopyEvidence::kDeclared || count(CopyEvidence::kDeclared) > 0 ||
      2 * copies > voters.size()) {
    return CopyVerdict::kNewHistory;
  }
  // Waiting for all voters would keep a moved node closed for as long as another one is down.
  const bool has_majority = 2 * (copies + count(CopyEvidence::kNone)) > voters.size();
  return has_majority ? CopyVerdict::kSameHistory : CopyVerdict::kUndecided;
}

bool is_raised_by_others(const EpochRecord& own, const std::vector<NodeId>& voters,
                         const EpochRecords& records) {
  // Without an epoch, a node that has nothing to raise may never have heard of the copy.
  if (own.raise_ms != own.began_ms) return false;
  const auto has_finished = [](const EpochRecord& each) { return each.raise_ms == 0; };
  return 2 * count_in_epoch(own, voters, records, has_finished) > voters.size();
}

}  // namespace multiraft::node
