#include "copy_judge.h"

#include <utility>

#include "base/coverage.h"
#include "instant_judge.h"

namespace multiraft::sim {

CopyJudge::CopyJudge(const KeySpace& truth, std::string start, std::string end,
                     const keyspace::WatchPosition& from)
    : truth_(truth),
      start_(std::move(start)),
      end_(std::move(end)),
      position_(from),
      copy_(state_at(from)) {}

std::map<std::string, CopyJudge::Item> CopyJudge::state_at(
    const keyspace::WatchPosition& position) const {
  std::map<std::string, Item> state;
  for (const std::string& key : truth_.keys(start_, end_)) {
    const kv::Revision through = covered(position, key);
    const KeySpace::Version* const version =
        keyspace::is_uncopied(through) ? nullptr : truth_.version_at(key, through);
    if (version != nullptr && version->value)
      state[key] = {*version->value, version->etag, version->expires_at};
  }
  return state;
}

std::string CopyJudge::take(const keyspace::DeletedSpan& span) {
  MR_COVERAGE("sim: consumer receives a deleted span");
  if (span.start < start_ || (!end_.empty() && (span.end.empty() || span.end > end_))) {
    return "WRONG: a consumer is to delete keys outside of its feed";
  }
  copy_.erase(copy_.lower_bound(span.start),
              span.end.empty() ? copy_.end() : copy_.lower_bound(span.end));
  return "";
}

std::string CopyJudge::take(const kv::Change& change) {
  const std::string key(change.key);
  if (key < start_ || (!end_.empty() && key >= end_)) {
    return "WRONG: a consumer receives key \"" + key + "\", which is not in its feed";
  }
  if (change.removed) {
    copy_.erase(key);
    return "";
  }
  Item& item = copy_[key];
  if (change.etag() < item.etag)
    return "BACK: a consumer receives an older value of key \"" + key + "\"";
  item = {std::string(change.value), change.etag(), change.expires_at};
  return "";
}

std::string CopyJudge::take(const keyspace::WatchPosition& position) {
  const std::map<std::string, Item> state = state_at(position);
  for (const std::string& key : truth_.keys(start_, end_)) {
    const kv::Revision before = covered(position_, key);
    const kv::Revision now = covered(position, key);
    const bool was_copied = before && !keyspace::is_uncopied(before);
    if (keyspace::without_mark(now) < keyspace::without_mark(before) ||
        (was_copied && keyspace::is_uncopied(now))) {
      return "BACK: the position of key \"" + key + "\" moves from " + to_string(before) + " to " +
             to_string(now);
    }
    const auto has = copy_.find(key);
    const auto needs = state.find(key);
    if (has == copy_.end() ? needs == state.end()
                           : needs != state.end() && has->second == needs->second)
      continue;
    return "LOST: at position " + to_string(now) + ", a copy has revision " +
           to_string(has == copy_.end() ? kv::Revision() : has->second.etag) + " of key \"" + key +
           "\" instead of " + to_string(needs == state.end() ? kv::Revision() : needs->second.etag);
  }
  position_ = position;
  return copy_.size() == state.size() ? "" : "INVENTED: a copy has a key that was never written";
}

}  // namespace multiraft::sim
