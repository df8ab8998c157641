#include "library/read_set.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace multiraft::library {
namespace {

uint64_t revision_of(const std::optional<KeyValue>& item) { return item ? item->revision : 0; }

}  // namespace

bool ReadSet::covers(const std::string& key) const {
  const auto next = spans_.upper_bound(key);
  return next != spans_.begin() && key < std::prev(next)->second;
}

size_t ReadSet::count(const std::string& start, const std::string& end) const {
  return static_cast<size_t>(std::distance(keys_.lower_bound(start), keys_.lower_bound(end)));
}

bool ReadSet::knows(const std::string& key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() ? covers(key) : found->second.has_value;
}

std::optional<KeyValue> ReadSet::item(const std::string& key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() ? std::nullopt : found->second.item;
}

std::optional<KeyPage> ReadSet::page(const KeySpan& span, bool reverse, bool keys_only) const {
  auto known = reverse ? spans_.lower_bound(span.end) : spans_.upper_bound(span.start);
  if (known == spans_.begin()) return std::nullopt;
  --known;
  if (reverse ? known->second < span.end : known->second <= span.start) return std::nullopt;
  const KeySpan part{std::max(span.start, known->first), std::min(span.end, known->second)};
  KeyPage page;
  for (auto at = keys_.lower_bound(part.start); at != keys_.end() && at->first < part.end; ++at) {
    if (!at->second.has_value && !keys_only) return std::nullopt;
    if (at->second.item) page.items.push_back(*at->second.item);
  }
  if (reverse) std::reverse(page.items.begin(), page.items.end());
  page.rest = reverse ? KeySpan{span.start, part.start} : KeySpan{part.end, span.end};
  return page;
}

void ReadSet::add_key(const std::string& key, std::optional<KeyValue> item, bool has_value) {
  if (const auto found = keys_.find(key); found != keys_.end()) {
    if (revision_of(found->second.item) != revision_of(item)) is_stale_ = true;
    if (has_value) found->second = {std::move(item), true};
  } else if (!covers(key)) {
    keys_[key] = {std::move(item), has_value};
  } else if (item) {
    is_stale_ = true;
  }
}

void ReadSet::add_span(KeySpan span, std::vector<KeyValue> items, bool has_values) {
  for (KeyValue& each : items) {
    const std::string key = each.key;
    add_key(key, std::move(each), has_values);
  }
  for (auto at = keys_.lower_bound(span.start); at != keys_.end() && at->first < span.end;) {
    at = at->second.item ? std::next(at) : keys_.erase(at);
  }
  if (count(span.start, span.end) != items.size()) is_stale_ = true;

  auto at = spans_.upper_bound(span.start);
  if (at != spans_.begin() && std::prev(at)->second >= span.start) --at;
  for (; at != spans_.end() && at->first <= span.end; at = spans_.erase(at)) {
    span = {std::min(span.start, at->first), std::max(span.end, at->second)};
  }
  spans_.emplace(std::move(span.start), std::move(span.end));
}

std::vector<KeyCondition> ReadSet::conditions() const {
  std::vector<KeyCondition> all;
  all.reserve(size());
  for (const auto& [key, read] : keys_) {
    const auto kind = read.item ? KeyCondition::Kind::kRevision : KeyCondition::Kind::kAbsent;
    all.push_back({kind, key, revision_of(read.item)});
  }
  for (const auto& [start, end] : spans_) {
    all.push_back(KeyCondition::count_is({start, end}, count(start, end)));
  }
  return all;
}

}  // namespace multiraft::library
