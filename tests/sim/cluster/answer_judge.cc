#include "answer_judge.h"

#include <algorithm>

namespace multiraft::sim {
namespace {

/// Whether the page is well-formed, whatever the keys held.
std::string judge_form(const service::ScanQuery& query, const kv::ScanPage& page) {
  if (page.items.size() > query.items_max)
    return "WRONG: a page has more items than were asked for";
  if (page.items.empty() && page.next) return "WRONG: a page is empty, but not the last";
  const auto out_of_order = [&](const kv::KvItem& a, const kv::KvItem& b) {
    return query.reverse ? a.key <= b.key : a.key >= b.key;
  };
  if (std::ranges::adjacent_find(page.items, out_of_order) != page.items.end()) {
    return "WRONG: the keys of a page are out of order";
  }
  const auto is_outside = [&](const std::string& key) {
    return key < query.start || (!query.end.empty() && key >= query.end);
  };
  if (std::ranges::any_of(page.items, is_outside, &kv::KvItem::key) ||
      (page.next && *page.next != query.end && is_outside(*page.next))) {
    return "WRONG: a page leaves the keys that were asked for";
  }
  return "";
}

}  // namespace

kv::Revision AnswerJudge::newest(const std::string& key) const {
  const auto found = before_.find(key);
  return found == before_.end() ? kv::Revision() : found->second;
}

std::string AnswerJudge::state(std::string_view start, std::string_view end,
                               kv::Revision revision) const {
  for (auto at = before_.lower_bound(std::string(start)); at != before_.end(); ++at) {
    if (!end.empty() && at->first >= end) break;
    if (at->second <= revision) continue;
    return "STALE: key \"" + at->first + "\" was read at revision " + to_string(revision) +
           " after a write at " + to_string(at->second) + " had been acknowledged";
  }
  return "";
}

std::string AnswerJudge::value(const std::string& key, const ShownValue& shown) const {
  return truth_.shown(key, newest(key), shown);
}

std::string AnswerJudge::absent(const std::string& start, const std::string& end) const {
  for (const std::string& key : truth_.keys(start, end)) {
    if (!value(key, {}).empty()) return "LOST: a scan skips key \"" + key + "\"";
  }
  return "";
}

/// Up to its first item a page may have passed empty ranges, each at a moment of its own. From
/// there on it is one state.
std::string AnswerJudge::page(const service::ScanQuery& query, const kv::ScanPage& page) const {
  std::string wrong = judge_form(query, page);
  if (!wrong.empty()) return wrong;
  if (page.items.empty()) return absent(query.start, query.end);
  const std::string& first = page.items.front().key;
  const std::string start = query.reverse ? page.next.value_or(query.start) : first;
  const std::string end = query.reverse ? first + '\0' : page.next.value_or(query.end);
  std::map<std::string, ShownValue> content;
  for (const kv::KvItem& item : page.items) {
    content[item.key] = {std::string(item.value.view()), item.revision};
  }
  wrong = query.reverse ? absent(end, query.end) : absent(query.start, start);
  if (wrong.empty()) wrong = truth_.shown(start, end, page.revision, content);
  return wrong.empty() ? state(start, end, page.revision) : wrong;
}

std::string AnswerJudge::count(const service::ScanQuery& query, uint64_t count) const {
  uint64_t least = 0;
  uint64_t most = 0;
  for (const std::string& key : truth_.keys(query.start, query.end)) {
    least += value(key, {}).empty() ? 0 : 1;
    most += truth_.existed_since(key, newest(key)) ? 1 : 0;
  }
  if (least <= count && count <= most) return "";
  return "WRONG: " + std::to_string(count) + " keys were counted from \"" + query.start +
         "\" to \"" + query.end + "\", where there were " + std::to_string(least) + " to " +
         std::to_string(most);
}

}  // namespace multiraft::sim
