#pragma once
// A queue that serves the flow with the least recent usage first (start-time fair queueing).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "admission/meter.h"
#include "base/assert.h"

namespace multiraft::admission {

/// The items of one flow keep their order. A flow that was idle starts level with the flow that was
/// served last, so it goes next but cannot save up credit. Not thread-safe.
template <class Item>
class FairQueue {
 public:
  using Flow = uint64_t;

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  size_t size_of(Flow flow) const {
    const auto found = lanes_.find(flow);
    return found == lanes_.end() ? 0 : found->second.items.size();
  }

  void push(Flow flow, Item item) {
    const auto [lane, is_new] = lanes_.try_emplace(flow, Lane{level_, {}});
    if (is_new) order_.insert({level_, flow});
    lane->second.items.push_back(std::move(item));
    ++size_;
  }

  /// Like push(), but the item goes before the first one of its flow that it may overtake.
  template <class MayOvertake>
  void push_ahead(Flow flow, Item item, MayOvertake may_overtake) {
    push(flow, std::move(item));
    std::list<Item>& items = lanes_.at(flow).items;
    items.splice(std::ranges::find_if(items, may_overtake), items, std::prev(items.end()));
  }

  /// The caller must charge() the item's flow, or that flow keeps the first place.
  Item pop() {
    MR_ASSERT(!empty());
    // An empty flow stays until the others have caught up with it. Otherwise a flow could shed its
    // usage by sending one item at a time.
    while (lanes_.at(order_.begin()->second).items.empty()) {
      lanes_.erase(order_.extract(order_.begin()).value().second);
    }
    Lane& lane = lanes_.at(order_.begin()->second);
    level_ = lane.usage;
    Item item = std::move(lane.items.front());
    lane.items.pop_front();
    --size_;
    forget_if_empty();
    return item;
  }

  void charge(Flow flow, Cost cost) {
    const auto found = lanes_.find(flow);
    if (found == lanes_.end()) return;
    auto place = order_.extract({found->second.usage, flow});
    place.value().first = found->second.usage += cost;
    order_.insert(std::move(place));
  }

  /// `take` may move from an item for which it returns true.
  template <class Take>
  void remove_if(Take take) {
    for (auto& [flow, lane] : lanes_) size_ -= lane.items.remove_if(take);
    forget_if_empty();
  }

 private:
  struct Lane {
    Cost usage = 0;
    std::list<Item> items;
  };

  void forget_if_empty() {
    if (!empty()) return;
    lanes_.clear();
    order_.clear();
  }

  std::map<Flow, Lane> lanes_;
  std::set<std::pair<Cost, Flow>> order_;
  Cost level_ = 0;
  size_t size_ = 0;
};

}  // namespace multiraft::admission
