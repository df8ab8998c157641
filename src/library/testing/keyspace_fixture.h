#pragma once
// Runs embedded nodes with the sharded keyspace in the process of a test.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <functional>
#include <thread>

#include "base/testing/scratch.h"
#include "library/testing/results.h"
#include "multiraft/keyspace.h"

namespace multiraft {

inline bool comes_true(const std::function<bool()>& holds) {
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > give_up) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return true;
}

/// The events up to the first one of the kind `last` for which `is_enough` holds.
inline std::vector<KeyEvent> events_until(
    KeyEventStream& stream, KeyEvent::Kind last,
    const std::function<bool(const std::vector<KeyEvent>&)>& is_enough = nullptr) {
  std::vector<KeyEvent> seen;
  EXPECT_TRUE(comes_true([&] {
    for (KeyEvent& event : value_of(stream.next(100))) {
      seen.push_back(std::move(event));
      if (seen.back().kind == last && (!is_enough || is_enough(seen))) return true;
    }
    return false;
  }));
  return seen;
}

/// The changes among the events as "key=value" or "key erased", in their order.
inline std::vector<std::string> changes_in(const std::vector<KeyEvent>& events) {
  std::vector<std::string> changes;
  for (const KeyEvent& event : events) {
    if (event.kind == KeyEvent::Kind::kPut) changes.push_back(event.key + "=" + event.value);
    if (event.kind == KeyEvent::Kind::kErase) changes.push_back(event.key + " erased");
  }
  return changes;
}

inline auto has_changes(size_t count) {
  return
      [count](const std::vector<KeyEvent>& events) { return changes_in(events).size() >= count; };
}

class KeyspaceTest : public ::testing::Test {
 protected:
  KeyspaceTest() : directory_(scratch_directory() / "keyspace_test_XXXXXX") {
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
  }
  ~KeyspaceTest() override {
    for (auto& node : nodes_) node.reset();
    std::filesystem::remove_all(directory_);
  }

  Options options(uint64_t id) const {
    Options options{.id = NodeId(id), .state_dir = directory_ + "/" + std::to_string(id)};
    options.keyspace.emplace();
    options.log_segment_bytes = 13 << 20;
    for (const auto& node : nodes_) {
      if (node) options.join.push_back(node->address());
    }
    return options;
  }
  Keyspace start(Options options) {
    std::unique_ptr<NodeHost>& node = nodes_.at(options.id.value - 1);
    node = value_of(NodeHost::start(std::move(options)));
    EXPECT_TRUE(node->wait_ready());
    return Keyspace(*node);
  }
  Keyspace start_in_memory(uint64_t id) {
    Options in_memory = options(id);
    in_memory.state_dir.clear();
    in_memory.log_in_memory = true;
    in_memory.workers = 2;
    return start(std::move(in_memory));
  }
  /// Starts three nodes that have the ranges up to "g", up to "p" and the rest, and returns a
  /// fourth one that has none.
  Keyspace start_with_outsider() {
    Keyspace first = start_in_memory(1);
    start_in_memory(2);
    start_in_memory(3);
    const GroupId range = value_of(first.ranges()).front().group;
    EXPECT_TRUE(comes_true([&] {
      const auto status = nodes_[0]->group_status(range);
      return status && std::ranges::count(status->members, true, &GroupMember::voter) == 3;
    }));
    for (const char* border : {"g", "p"}) {
      EXPECT_TRUE(comes_true([&] { return first.split(border).is_ok(); }));
    }
    Keyspace outsider = start_in_memory(4);
    EXPECT_THAT(nodes_[3]->groups(), ::testing::ElementsAre(GroupId(1)));
    return outsider;
  }

  std::string directory_;
  std::array<std::unique_ptr<NodeHost>, 4> nodes_;
};

}  // namespace multiraft
