#include "phantom_judge.h"

#include <algorithm>
#include <span>

namespace multiraft::sim {
namespace {

using Versions = std::span<const KeyVersion>;

bool has(Versions versions, bool exists) {
  return std::ranges::find(versions, exists, &KeyVersion::exists) != versions.end();
}

/// One transaction, with its place in the order as far as that is known at construction.
class Reader {
 public:
  Reader(Precedence& graph, size_t node)
      : graph_(graph), node_(node), before_(graph.before(node)), after_(graph.after(node)) {}

  bool is_in_cycle() const { return after_[node_]; }
  bool has_narrowed() const { return has_narrowed_; }

  std::string check(const SpanCount& count, const KeyVersions& all) {
    uint64_t least = 0;
    std::vector<Versions> undecided;
    for (auto at = all.lower_bound(count.start); at != all.end(); ++at) {
      if (!count.end.empty() && at->first >= count.end) break;
      const Versions versions = visible(at->second);
      if (!has(versions, false)) {
        ++least;
      } else if (has(versions, true)) {
        undecided.push_back(versions);
      }
    }
    const uint64_t most = least + undecided.size();
    const bool may_hold = least <= count.keys && count.keys <= most;
    if (count.held ? !may_hold : may_hold && least == most) {
      return "PHANTOM: a transaction has " + std::string(count.held ? "" : "not ") + "found " +
             std::to_string(count.keys) + " keys from \"" + count.start + "\" to \"" + count.end +
             "\", where every serial order has " + std::to_string(least) + " to " +
             std::to_string(most);
    }
    if (count.held && (count.keys == least || count.keys == most)) {
      for (const Versions versions : undecided) narrow(versions, count.keys == most);
    }
    return "";
  }

 private:
  /// The versions that it may have seen. It compares before it writes.
  Versions visible(Versions all) const {
    size_t first = all.size() - 1;
    while (!before_[all[first].writer]) --first;
    size_t end = first + 1;
    while (end < all.size() && all[end].writer != node_ && !after_[all[end].writer]) ++end;
    return all.subspan(first, end - first);
  }

  void narrow(Versions versions, bool exists) {
    size_t first = 0;
    size_t end = versions.size();
    while (versions[first].exists != exists) ++first;
    while (versions[end - 1].exists != exists) --end;
    if (first > 0) graph_.order(versions[first].writer, node_);
    if (end < versions.size()) graph_.order(node_, versions[end].writer);
    if (end - first < versions.size()) has_narrowed_ = true;
  }

  Precedence& graph_;
  const size_t node_;
  const std::vector<bool> before_;
  const std::vector<bool> after_;
  bool has_narrowed_ = false;
};

}  // namespace

std::string find_phantom(const std::map<size_t, std::vector<SpanCount>>& counts,
                         const KeyVersions& versions, Precedence& graph) {
  for (bool has_narrowed = true; has_narrowed;) {
    has_narrowed = false;
    for (const auto& [node, spans] : counts) {
      Reader reader(graph, node);
      if (reader.is_in_cycle()) {
        return "PHANTOM: no serial order explains the keys that a transaction has found from \"" +
               spans.front().start + "\" on";
      }
      for (const SpanCount& count : spans) {
        if (std::string wrong = reader.check(count, versions); !wrong.empty()) return wrong;
      }
      if (reader.has_narrowed()) has_narrowed = true;
    }
  }
  return "";
}

}  // namespace multiraft::sim
