#include "serial_judge.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "kv/counter.h"

namespace multiraft::sim {
namespace {

using Event = SerialJudge::Event;
using Events = std::vector<Event>;

/// Through a chain of moments, so that the number of edges stays linear.
void order_by_time(const Events& events, Precedence& graph) {
  std::map<int64_t, size_t> moments;
  for (const Event& event : events) moments[event.return_ns] = 0;
  std::optional<size_t> previous;
  for (auto& moment : moments) {
    moment.second = graph.add_node();
    if (previous) graph.order(*previous, moment.second);
    previous = moment.second;
  }
  for (size_t i = 0; i < events.size(); ++i) {
    graph.order(i, moments[events[i].return_ns]);
    const auto next = moments.lower_bound(events[i].call_ns);
    if (next != moments.begin()) graph.order(std::prev(next)->second, i);
  }
}

/// Turns each add into a write of the sum that the logs have for it. `commuting` gets the sums of
/// the adds that commute.
std::string resolve_adds(Events& events, const KeySpace& truth, std::set<std::string>& commuting) {
  std::map<std::pair<std::string, int64_t>, std::string> sums;  // By key and amount.
  for (const std::string& key : truth.keys("", "")) {
    if (!key.ends_with(SerialJudge::kCounterSuffix)) continue;
    int64_t previous = 0;
    for (const KeySpace::Version& version : truth.versions(key)) {
      const int64_t sum = kv::parse_counter(version.value.value_or("0")).value_or(0);
      if (version.value && !sums.try_emplace({key, sum - previous}, *version.value).second) {
        return "TWICE: " + std::to_string(sum - previous) + " is added to \"" + key + "\" again";
      }
      previous = sum;
    }
  }
  for (Event& event : events) {
    for (const SerialJudge::Add& add : event.adds) {
      const auto applied = sums.extract({add.key, add.by});
      const std::string sum = applied ? applied.mapped() : "no sum";
      if (event.return_ns != SerialJudge::kUnknown && (add.commutes ? !applied : add.sum != sum)) {
        return "LOST: an add to \"" + add.key + "\" returned " + add.sum + ", but wrote " + sum;
      }
      event.writes.emplace_back(add.key, sum);
      if (add.commutes) commuting.insert(sum);
    }
  }
  if (sums.empty()) return "";
  return "INVENTED: no accepted add explains the sum " + sums.begin()->second;
}

std::string judge_atomicity(const Events& events, const KeySpace& truth) {
  for (const Event& event : events) {
    for (const auto& [key, value] : event.writes) {
      if (event.return_ns != SerialJudge::kUnknown && !truth.is_applied(value)) {
        return "LOST: the write of \"" + value.substr(0, 20) +
               "\" was acknowledged, but not applied";
      }
      if (truth.is_applied(value) != truth.is_applied(event.writes.front().second)) {
        return "HALF: only a part of the transaction that writes \"" + value.substr(0, 20) +
               "\" to \"" + key + "\" is applied";
      }
    }
  }
  return "";
}

/// The order of all events. Node i of its graph is event i.
class SerialOrder {
 public:
  SerialOrder(const Events& events, const KeySpace& truth, const std::set<std::string>& commuting)
      : events_(events),
        truth_(truth),
        commuting_(commuting),
        graph_(events.size()),
        beginning_(graph_.add_node()) {}

  std::string judge() {
    order_by_time(events_, graph_);
    if (std::string wrong = find_writers(); !wrong.empty()) return wrong;
    for (const std::string& key : truth_.keys("", "")) order_writes(key);
    if (std::string wrong = order_reads(); !wrong.empty()) return wrong;
    const std::vector<size_t> left = graph_.unordered();
    if (left.empty()) return find_phantom(counts(), versions_, graph_);
    const int64_t call_ns = events_[std::min(left.front(), events_.size() - 1)].call_ns;
    return "NOT SERIALIZABLE: no order explains the requests from that of " +
           std::to_string(call_ns) + " ns on";
  }

 private:
  std::string find_writers() {
    for (size_t i = 0; i < events_.size(); ++i) {
      for (const auto& write : events_[i].writes) writer_[write.second] = i;
      for (const auto& [key, revision] : events_[i].removals) {
        const KeySpace::Versions& all = truth_.versions(key);
        const auto next = std::ranges::lower_bound(all, revision, {}, &KeySpace::Version::etag);
        if (next == all.end() || next->value || !remover_.emplace(&*next, i).second) {
          return "LOST: the removal of key \"" + key + "\" at revision " + to_string(revision) +
                 " was acknowledged, but not applied";
        }
      }
    }
    return "";
  }

  size_t node_of(const KeySpace::Version& version) {
    if (version.value && writer_.contains(*version.value)) return writer_[*version.value];
    // Some writes belong to no event, such as removals of spans. They still have their place.
    return remover_.contains(&version) ? remover_[&version] : graph_.add_node();
  }

  void order_writes(const std::string& key) {
    std::vector<KeyVersion>& ordered = versions_[key];
    ordered.push_back({beginning_, false});
    for (const KeySpace::Version& version : truth_.versions(key)) {
      const size_t node = node_of(version);
      const bool commutes = version.value && commuting_.contains(*version.value);
      if (version.value && !KeySpace::repeats_values(key)) {
        places_[*version.value] = {&ordered, ordered.size()};
      }
      for (auto earlier = ordered.rbegin();; ++earlier) {
        if (!commutes || !earlier->commutes) graph_.order(earlier->writer, node);
        if (!earlier->commutes) break;
      }
      ordered.push_back({node, version.value.has_value(), commutes});
    }
  }

  /// A sum contains all adds up to its version, and none of the later ones.
  void order_read(size_t reader, const std::vector<KeyVersion>& versions, size_t seen) {
    for (size_t i = seen;; --i) {
      graph_.order(versions[i].writer, reader);
      if (!versions[i].commutes) break;
    }
    for (size_t i = seen + 1; i < versions.size(); ++i) {
      graph_.order(reader, versions[i].writer);
      if (!versions[i].commutes) break;
    }
  }

  std::string order_reads() {
    for (size_t i = 0; i < events_.size(); ++i) {
      graph_.order(beginning_, i);
      for (const auto& [key, value] : events_[i].reads) {
        if (!truth_.is_applied(value)) {
          return "INVENTED: \"" + key + "\" showed a value it never had";
        }
        const auto place = places_.find(value);
        if (place != places_.end()) order_read(i, *place->second.first, place->second.second);
      }
    }
    return "";
  }

  /// Those of the events that are known to have happened.
  std::map<size_t, std::vector<SpanCount>> counts() const {
    std::map<size_t, std::vector<SpanCount>> all;
    for (size_t i = 0; i < events_.size(); ++i) {
      const Event& event = events_[i];
      const bool has_happened =
          event.return_ns != SerialJudge::kUnknown ||
          (!event.writes.empty() && truth_.is_applied(event.writes.front().second));
      if (has_happened && !event.counts.empty()) all[i] = event.counts;
    }
    return all;
  }

  const Events& events_;
  const KeySpace& truth_;
  const std::set<std::string>& commuting_;
  Precedence graph_;
  const size_t beginning_;
  std::map<std::string, size_t> writer_;  ///< By value.
  /// By value: the versions of its key, and its index in them.
  std::map<std::string, std::pair<const std::vector<KeyVersion>*, size_t>> places_;
  std::map<const KeySpace::Version*, size_t> remover_;
  KeyVersions versions_;
};

}  // namespace

void SerialJudge::Event::add_delete(const std::string& key, bool found, kv::Revision revision) {
  if (!found) return add_absent(key);
  removals.emplace_back(key, revision);
}

std::string SerialJudge::judge(const KeySpace& truth) const {
  Events events = events_;
  std::set<std::string> commuting;
  std::string wrong = resolve_adds(events, truth, commuting);
  if (wrong.empty()) wrong = judge_atomicity(events, truth);
  if (wrong.empty()) wrong = SerialOrder(events, truth, commuting).judge();
  return wrong;
}

}  // namespace multiraft::sim
