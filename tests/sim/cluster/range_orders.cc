#include "range_orders.h"

#include <vector>

#include "base/coverage.h"

namespace multiraft::sim {

RangeOrders::RangeOrders(Machines& machines, Operators& operators, const Settings& settings)
    : machines_(machines),
      operators_(operators),
      settings_(settings),
      random_(settings.seed ^ 0x5b117),
      executor_(machines.scheduler(), "range orders", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

RangeOrders::~RangeOrders() { executor_.halt(); }

void RangeOrders::split_anywhere() {
  std::string key = "k" + std::to_string(random_.below(settings_.range_keys));
  if (random_.chance(0.3)) key += 'm';
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty() || has_many_ranges()) return;
  const uint64_t id = serving[random_.below(serving.size())];
  SimNode& node = machines_.node(id);
  machines_.say(id, "is asked for a border at \"" + key + "\"");
  const auto answered = [this, id, key](const auto& reply) {
    machines_.say(id,
                  "border at \"" + key + "\": " + (reply.is_ok() ? "OK" : reply.error().detail));
    if (!reply.is_ok()) return;
    MR_COVERAGE("sim: range divided through the router");
    if (reply.value().size() != 1 || reply.value().front().start != key) {
      machines_.violate("WRONG: a split is answered with a range that begins elsewhere");
    }
  };
  node.host().executor(0).post([&node, key, answered] {
    node.router(0).split(node.router(0).local_caller(), {key}, /*sticky_seconds=*/0, answered);
  });
}

bool RangeOrders::has_many_ranges() const {
  return machines_.agreement().key_space().count() >= settings_.ranges_max;
}

GroupId RangeOrders::range_of(const std::string& key) {
  const auto view = operators_.view();
  const registry::RangeEntry* const range = view->ranges().find(key);
  return range == nullptr ? GroupId() : range->group;
}

GroupId RangeOrders::any_range() {
  return range_of("k" + std::to_string(random_.below(settings_.range_keys)));
}

uint64_t RangeOrders::follower_of(GroupId range) {
  const auto view = operators_.view();
  const registry::GroupRecord* const record = view->group(range);
  if (!record) return 0;
  std::vector<uint64_t> followers;
  for (const registry::MemberRecord& member : record->members) {
    const uint64_t id = member.replica.node().value;
    if (id != machines_.leader(range) && machines_.node(id).serves()) followers.push_back(id);
  }
  return followers.empty() ? 0 : followers[random_.below(followers.size())];
}

void RangeOrders::split(const std::string& key) {
  const GroupId range = range_of(key);
  const uint64_t leader = machines_.leader(range);
  if (has_many_ranges() || leader == 0 || !machines_.node(leader).serves()) return;
  machines_.say(leader, "is to divide range " + to_string(range) + " at \"" + key + "\"");
  machines_.node(leader).controller().split_range(
      range, key, executor_, [this, key, leader](const Status& status) {
        if (status) MR_COVERAGE("sim: range divided by request");
        machines_.say(leader, "division at \"" + key + "\": " + status.to_string());
      });
}

bool RangeOrders::split_and_wait(const std::string& key, int64_t limit_ns) {
  const env::MonotonicTime end = machines_.now() + limit_ns;
  while (machines_.now() < end) {
    const auto view = operators_.view();
    const registry::RangeEntry* const range = view->ranges().find(key);
    if (range != nullptr && range->start == key) return true;
    split(key);
    if (!machines_.pass(settings_.election_ns())) return false;
  }
  return false;
}

}  // namespace multiraft::sim
