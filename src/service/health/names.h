#pragma once
// How health names groups and the states of their copies.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "nodes/replication_report.h"
#include "registry/types.h"
#include "service/health/problem.h"
#include "service/name_list.h"

namespace multiraft::service {

/// Like "etcd store 8", or `keys "a" to "m" (range 4611686018427387904)`. Long keys are shortened,
/// and the result is always ASCII.
std::string group_name(const registry::GroupRecord& group);
/// Completes "node 3 ...".
std::string_view copy_state_text(nodes::CopyState state);

inline void add_group(NameList& list, const registry::GroupRecord& group) {
  list.add_named(group.id, [&] { return group_name(group); });
}

/// Adds the problem with the names appended to its summary, unless there are none.
inline void add_problem(std::vector<Problem>& problems, const NameList& names, Problem problem) {
  if (names.count() == 0) return;
  problem.summary += ": " + names.text();
  problems.push_back(std::move(problem));
}

}  // namespace multiraft::service
