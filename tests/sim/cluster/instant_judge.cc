#include "instant_judge.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coverage.h"

namespace multiraft::sim {

kv::Revision covered(const keyspace::WatchPosition& position, const std::string& key) {
  const auto next = position.upper_bound(key);
  return next == position.begin() ? kv::Revision() : std::prev(next)->second;
}

std::string position_text(const keyspace::WatchPosition& position) {
  std::string text;
  for (const auto& [start, revision] : position) {
    std::string key = start;
    std::ranges::replace(key, '\0', '_');  // It would end the line of the trace.
    text += (text.empty() ? "\"" : ", \"") + key + "\" " + to_string(revision);
  }
  return text;
}

std::string InstantJudge::add(Instant instant) {
  const keyspace::WatchPosition& position = instant.position;
  if (position.empty() || position.begin()->first != instant.start ||
      (!instant.end.empty() && position.rbegin()->first >= instant.end)) {
    return "WRONG: the position of " + instant.what + " belongs to another span";
  }
  instant.returned = truth_.moment();
  instants_.push_back(std::move(instant));
  return judge(instants_.back());
}

std::string InstantJudge::judge() const {
  for (const Instant& instant : instants_) {
    if (std::string wrong = judge(instant); !wrong.empty()) return wrong;
  }
  return "";
}

/// The call, and every change that the position covers, must precede every change that it lacks.
/// Shared adds finish in any order, so the moments of a key's versions need not ascend.
std::string InstantJudge::judge(const Instant& instant) const {
  struct Change {
    uint64_t moment = 0;
    std::string text;
  };
  Change last_covered;
  Change first_lacking{UINT64_MAX, ""};
  for (const std::string& key : truth_.keys(instant.start, instant.end)) {
    const kv::Revision through = covered(instant.position, key);
    for (const KeySpace::Version& version : truth_.versions(key)) {
      const bool is_covered = version.revision <= through;
      Change& bound = is_covered ? last_covered : first_lacking;
      if (is_covered ? version.moment > bound.moment : version.moment < bound.moment) {
        bound.moment = version.moment;
        bound.text = "revision " + to_string(version.revision) + " of key \"" + key + "\"";
      }
    }
  }
  if (first_lacking.moment <= last_covered.moment) {
    const bool is_half = first_lacking.moment == last_covered.moment;
    return (is_half ? "HALF: " : "NO INSTANT: ") + instant.what + " has " + last_covered.text +
           ", but not " + first_lacking.text +
           (is_half ? " from the same transaction" : ", which was written earlier");
  }
  if (last_covered.moment > instant.returned) {
    return "INVENTED: the position of " + instant.what + " covers " + last_covered.text +
           ", which was written later";
  }
  if (first_lacking.moment > instant.called) return "";
  return "STALE: " + instant.what + " lacks " + first_lacking.text + ", which preceded its call";
}

const KeySpace::Version* InstantJudge::item_at(const keyspace::WatchPosition& position,
                                               const std::string& key) const {
  const KeySpace::Version* const version = truth_.version_at(key, covered(position, key));
  if (version != nullptr && version != &truth_.versions(key).back()) {
    MR_COVERAGE("sim: snapshot shows a key that has changed since");
  }
  return version != nullptr && version->value ? version : nullptr;
}

std::string InstantJudge::read(const keyspace::WatchPosition& position, const std::string& key,
                               const service::ReadAnswer& answer) const {
  const KeySpace::Version* const item = item_at(position, key);
  if (item == nullptr
          ? !answer.value
          : answer.value && answer.value->view() == item->value && answer.revision == item->etag &&
                answer.expires_at == item->expires_at) {
    return "";
  }
  return "WRONG: a snapshot at revision " + to_string(covered(position, key)) + " shows " +
         (answer.value ? "revision " + to_string(answer.revision) : "nothing") + " for key \"" +
         key + "\"";
}

std::string InstantJudge::page(const keyspace::WatchPosition& position,
                               const service::ScanQuery& query, const kv::ScanPage& page) const {
  if (page.next && (query.count_only || page.items.empty())) {
    return "WRONG: a page of a snapshot is empty, but not the last";
  }
  std::vector<std::string> keys =
      truth_.keys(query.reverse ? page.next.value_or(query.start) : query.start,
                  query.reverse ? query.end : page.next.value_or(query.end));
  std::erase_if(keys, [&](const std::string& key) { return item_at(position, key) == nullptr; });
  if (query.reverse) std::ranges::reverse(keys);
  const auto is_right = [&](const std::string& key, const kv::KvItem& shown) {
    const KeySpace::Version& item = *item_at(position, key);
    return shown.key == key && shown.revision == item.etag && shown.expires_at == item.expires_at &&
           (query.keys_only || shown.value.view() == item.value);
  };
  if (query.count_only ? page.count == keys.size()
                       : page.items.size() <= query.items_max &&
                             std::ranges::equal(keys, page.items, is_right)) {
    return "";
  }
  return "WRONG: a snapshot shows " +
         std::to_string(query.count_only ? page.count : page.items.size()) + " keys from \"" +
         query.start + "\" to \"" + query.end + "\" that are not the " +
         std::to_string(keys.size()) + " at its position";
}

}  // namespace multiraft::sim
