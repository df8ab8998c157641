#include "upkeep/split_border.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/span.h"
#include "kv/range_split.h"

namespace multiraft::upkeep {
namespace {

constexpr size_t kSamplesMin = 10;

Status no_border(std::string why) { return {StatusCode::kNotFound, std::move(why)}; }

bool has_keys(const kv::KvReader& reader, std::string_view start, std::string_view end) {
  const Result<kv::ScanPage> page =
      reader.scan({.start = start, .end = end, .items_max = 1, .keys_only = true});
  return page && !page->items.empty();
}

/// The number of sorted keys on the side of the border that has fewer.
size_t smaller_side(const std::vector<std::string>& keys, const std::string& border) {
  const auto below =
      static_cast<size_t>(std::lower_bound(keys.begin(), keys.end(), border) - keys.begin());
  return std::min(below, keys.size() - below);
}

bool is_balanced(const std::vector<std::string>& keys, const std::string& border) {
  return 4 * smaller_side(keys, border) >= keys.size();
}

/// Sorted spans that do not overlap, each beginning where an entity does.
std::vector<FirstAndLast> united(std::vector<FirstAndLast> spans, const EntityLookup& entity_of) {
  for (FirstAndLast& span : spans) {
    if (const size_t length = entity_prefix(span.first, entity_of).size()) {
      span.first.resize(length);
    }
  }
  std::sort(spans.begin(), spans.end(),
            [](const FirstAndLast& a, const FirstAndLast& b) { return a.first < b.first; });
  std::vector<FirstAndLast> result;
  for (FirstAndLast& span : spans) {
    if (result.empty() || result.back().last < span.first) {
      result.push_back(std::move(span));
    } else if (result.back().last < span.last) {
      result.back().last = std::move(span.last);
    }
  }
  return result;
}

/// The span that a border at `key` would cut; null if there is none.
const FirstAndLast* span_cut_at(const std::vector<FirstAndLast>& spans, const std::string& key) {
  const auto found = std::partition_point(
      spans.begin(), spans.end(), [&](const FirstAndLast& span) { return span.last < key; });
  return found != spans.end() && found->first < key ? &*found : nullptr;
}

}  // namespace

std::string_view entity_prefix(std::string_view key, const EntityLookup& entity_of) {
  if (!entity_of) return {};
  const EntityRule rule = entity_of(key);
  if (rule.delimiter.empty()) return {};
  size_t length = 0;
  for (uint32_t level = 0; level < rule.depth; ++level) {
    const size_t at = key.find(rule.delimiter, length);
    if (at == std::string_view::npos) return {};
    length = at + rule.delimiter.size();
  }
  return key.substr(0, length);
}

Result<std::string> border_by_size(const kv::KvReader& reader, const EntityLookup& entity_of) {
  Result<std::optional<std::string>> found = reader.split_key();
  if (!found) return found.status();
  std::optional<std::string> middle = std::move(*found);
  if (!middle) return no_border("it has fewer than two keys");
  const std::string entity(entity_prefix(*middle, entity_of));
  if (entity.empty()) return std::move(*middle);
  const kv::RangeDescriptor range = reader.descriptor();
  if (range.start < entity && has_keys(reader, range.start, entity)) return entity;
  std::string after = prefix_end(entity);
  if (!after.empty() && range.owns(after) && has_keys(reader, after, range.end)) return after;
  return no_border("all of its keys belong to one entity");
}

Result<std::string> border_by_load(KeySamples samples, const EntityLookup& entity_of) {
  const std::vector<FirstAndLast> spans = united(std::move(samples.transactions), entity_of);
  for (std::vector<std::string>* keys : {&samples.earlier, &samples.later}) {
    if (keys->size() < kSamplesMin) return no_border("too few of its requests were sampled");
    for (std::string& key : *keys) {
      if (const size_t length = entity_prefix(key, entity_of).size()) key.resize(length);
      if (const FirstAndLast* span = span_cut_at(spans, key)) key = span->first;
    }
    std::sort(keys->begin(), keys->end());
  }
  const std::vector<std::string>& keys = samples.earlier;
  // max_element() returns the first of equal keys, so the key before it is a different one.
  const auto best = std::max_element(keys.begin(), keys.end(), [&](const auto& a, const auto& b) {
    return smaller_side(keys, a) < smaller_side(keys, b);
  });
  if (!is_balanced(keys, *best)) {
    return no_border(spans.empty() ? "most of its load is on one key or entity"
                                   : "most of its load is on keys that transactions use together");
  }
  MR_ASSERT(best != keys.begin());  // A quarter of the keys are below it.
  std::string border = kv::shortest_border(*(best - 1), *best);
  if (span_cut_at(spans, border)) border = *best;
  if (!is_balanced(samples.later, border)) return no_border("its load moves from key to key");
  return border;
}

}  // namespace multiraft::upkeep
