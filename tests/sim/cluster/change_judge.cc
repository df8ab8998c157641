#include "change_judge.h"

#include <utility>

#include "base/coverage.h"
#include "instant_judge.h"

namespace multiraft::sim {

ChangeJudge::ChangeJudge(const KeySpace& truth, std::string start, std::string end,
                         const keyspace::WatchPosition& from)
    : truth_(truth), start_(std::move(start)), end_(std::move(end)) {
  for (const std::string& key : truth_.keys(start_, end_)) {
    delivered_[key] = truth_.last_change(key, covered(from, key));
  }
}

kv::Revision ChangeJudge::last_of(const std::string& key) const {
  const auto found = delivered_.find(key);
  return found == delivered_.end() ? kv::Revision() : found->second;
}

std::string ChangeJudge::take(const kv::Change& change) {
  MR_COVERAGE("sim: watcher of a key receives a change");
  const std::string key(change.key);
  if (key < start_ || (!end_.empty() && key >= end_)) {
    return "WRONG: a watcher receives key \"" + key + "\", which it does not watch";
  }
  const kv::Revision last = last_of(key);
  if (truth_.next_change(key, last) != change.revision) {
    return std::string(change.revision <= last ? "TWICE" : "LOST") +
           ": a watcher receives revision " + to_string(change.revision) + " of key \"" + key +
           "\" after revision " + to_string(last);
  }
  const KeySpace::Version& version = *truth_.version_at(key, change.revision);
  if (!change.removed && change.value == version.overwritten) return "";
  delivered_[key] = change.revision;
  if (change.removed ? !version.value
                     : change.value == version.value && change.etag() == version.etag &&
                           change.expires_at == version.expires_at) {
    return "";
  }
  return "WRONG: a watcher receives another value than key \"" + key + "\" got at revision " +
         to_string(change.revision);
}

std::string ChangeJudge::take(const keyspace::WatchPosition& position) {
  for (const std::string& key : truth_.keys(start_, end_)) {
    const kv::Revision through = covered(position, key);
    const kv::Revision last = last_of(key);
    if (truth_.last_change(key, through) == last) continue;
    return std::string(through < last ? "TWICE" : "LOST") + ": a watcher is at position " +
           to_string(through) + " for key \"" + key + "\", of which it has received revision " +
           to_string(last);
  }
  return "";
}

bool ChangeJudge::has_everything(std::string& missing) const {
  for (const std::string& key : truth_.keys(start_, end_)) {
    if (!truth_.next_change(key, last_of(key))) continue;
    missing = "a change of key \"" + key + "\" is missing";
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
