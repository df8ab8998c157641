#pragma once
// Judges whether transactions, single requests and pages are strictly serializable together.
//
// No value is written twice, and the logs give the order of each key's values. So a request must
// come after the writer of what it has read, before the next writer of that key, and after every
// request that had returned when it was called. They are serializable if this order has no cycle.
// Neighbouring adds that commute are not ordered by their values, only against readers and others.
// Counts and absent keys name no value; phantom_judge.h finds their place in the order.

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "key_space.h"
#include "phantom_judge.h"

namespace multiraft::sim {

class SerialJudge {
 public:
  static constexpr int64_t kUnknown = INT64_MAX;
  using Values = std::vector<std::pair<std::string, std::string>>;  ///< With their keys.

  /// Ends the keys that only get adds and deletes.
  static constexpr char kCounterSuffix = '+';
  /// No amount is added twice, so the difference between two values identifies their add.
  struct Add {
    std::string key;
    int64_t by = 0;
    std::string sum{};  ///< Empty if the outcome is unknown.
    /// The add has no sum, and no fixed order among its neighbours of the same kind.
    bool commutes = false;
  };

  /// Something that must have happened at one moment.
  struct Event {
    int64_t call_ns = 0;
    int64_t return_ns = kUnknown;  ///< kUnknown: it may not have happened at all.
    Values reads{};
    Values writes{};
    std::vector<Add> adds{};
    std::vector<SpanCount> counts{};
    /// Each is the key's first change whose ETag is at least this revision.
    std::vector<std::pair<std::string, kv::Revision>> removals{};

    /// No key of the simulation has a lower byte than '!', which keeps messages printable.
    void add_absent(const std::string& key) { counts.push_back({key, key + '!'}); }
    void add_delete(const std::string& key, bool found, kv::Revision revision);
  };

  void add(Event event) { events_.push_back(std::move(event)); }
  /// Call this when no lock is left. Empty if nothing is wrong.
  std::string judge(const KeySpace& truth) const;

 private:
  std::vector<Event> events_;
};

}  // namespace multiraft::sim
