#pragma once
// A watcher that rebuilds the whole state from the reported changes alone.

#include <gtest/gtest.h>

#include <map>
#include <span>
#include <string>
#include <vector>

#include "kv/change_observer.h"

namespace multiraft::kv::testing {

class ChangeMirror final : public ChangeObserver {
 public:
  struct Group {
    Revision through;
    size_t gaps = 0;  ///< Times that changes were missing.
    std::map<std::string, std::string> contents;
    std::vector<std::string> events;  ///< "put key @7", "del key @8".
  };

  bool wants(GroupId) override { return wanted; }
  void committed(GroupId group, Revision after, Revision through,
                 std::span<const Change> changes) override {
    Group& of = groups[group.value];
    EXPECT_GE(after, of.through);
    EXPECT_GE(through, after);  // Equal behind a gap or a restore.
    if (after != of.through) ++of.gaps;
    Revision last = after;
    for (const Change& change : changes) {
      EXPECT_GE(change.revision, last);
      EXPECT_GT(change.revision, after);
      EXPECT_LE(change.revision, through);
      last = change.revision;
      const std::string key(change.key);
      of.events.push_back((change.removed ? "del " : "put ") + key + " @" +
                          to_string(change.revision));
      if (change.removed) {
        EXPECT_EQ(of.contents.erase(key), 1u) << "only what was there is removed: " << key;
      } else {
        of.contents[key] = std::string(change.value);
      }
    }
    of.through = through;
  }
  void replaced(GroupId group, Revision at) override {
    groups[group.value] = {};
    groups[group.value].through = at;
  }
  void divided(GroupId, Revision, GroupId, const RangeDescriptor&) override {}
  void absorbed(GroupId, Revision, GroupId, const RangeDescriptor&, Revision) override {}
  void closed(GroupId group) override { groups.erase(group.value); }

  bool wanted = true;
  std::map<uint64_t, Group> groups;
};

}  // namespace multiraft::kv::testing
