#include "world.h"

#include <map>
#include <utility>

#include "chaos.h"
#include "clients.h"
#include "kv/command.h"
#include "operators.h"
#include "range_clients.h"
#include "range_judge.h"
#include "watchers.h"

namespace multiraft::sim {
namespace {

/// The time in which the cluster must recover, in election timeouts. Most of it is needed for
/// retries, whose intervals grow.
constexpr int64_t kRecoveryElections = 300;

class World {
 public:
  World(const Settings& settings, Trace trace)
      : settings_(settings),
        machines_(settings, std::move(trace)),
        operators_(machines_, settings),
        clients_(machines_, settings),
        range_clients_(machines_, settings),
        range_judge_(machines_),
        watchers_(machines_, settings.seed),
        chaos_(machines_, operators_, settings) {
    machines_.on_process_end([this](uint64_t id) {
      clients_.process_ended(id);
      range_clients_.process_ended(id);
      watchers_.process_ended(id);
      operators_.process_ended(id);
      for (auto& [group, last] : last_writes_) {
        if (last.node == id) last.under_way = false;
      }
    });
  }

  RunResult run() {
    if (!operators_.found_cluster()) {
      machines_.violate("STUCK: the cluster is not founded");
    } else {
      disturb();
      recover();
    }
    if (machines_.violation().empty()) machines_.violate(clients_.judge());
    if (machines_.violation().empty()) machines_.violate(range_clients_.judge());
    return {machines_.violation(), static_cast<double>(machines_.now().ns) / 1e9 - 1000,
            clients_.answered() + range_clients_.answered(), machines_.digest()};
  }

 private:
  void disturb() {
    const uint64_t length =
        settings_.chaos_elections * static_cast<uint64_t>(settings_.election_ns());
    clients_.begin(operators_.groups(),
                   static_cast<int64_t>(settings_.clients * length / settings_.operations));
    range_clients_.begin(
        static_cast<int64_t>(settings_.range_clients * length / settings_.range_operations));
    watchers_.begin(operators_.groups());
    watch_deadlines();
    chaos_.run();
  }

  void watch_deadlines() {
    clients_.check_deadlines();
    range_clients_.check_deadlines();
    range_judge_.look();
    machines_.later(settings_.election_ns(), [this] { watch_deadlines(); });
  }

  void recover() {
    if (!machines_.violation().empty()) return;
    machines_.say(0, "the disturbances end");
    machines_.heal();
    const int64_t limit_ns = kRecoveryElections * settings_.election_ns();
    std::string missing = "nothing";
    const auto stuck = [&](const std::string& what) {
      operators_.describe_leaderless();
      machines_.violate("STUCK: " + what + ": " + missing);
    };
    if (!machines_.wait(
            [&] {
              operators_.look();
              return operators_.settled(missing);
            },
            limit_ns)) {
      return stuck("the cluster does not settle");
    }
    clients_.end();
    range_clients_.end();
    missing = "a request is not answered";
    if (!machines_.wait([&] { return clients_.idle() && range_clients_.idle(); }, limit_ns))
      return stuck("clients wait");
    if (!machines_.wait([&] { return all_written(missing); }, limit_ns)) {
      return stuck("a group takes no writes");
    }
    if (!machines_.wait([&] { return clients_.all_expired(missing); }, limit_ns)) {
      return stuck("a key does not expire");
    }
    if (!machines_.wait([&] { return operators_.equal_everywhere(missing); }, limit_ns)) {
      return stuck("replicas do not come to the same end");
    }
    if (!machines_.wait([&] { return watchers_.caught_up(missing); }, limit_ns)) {
      return stuck("watchers are not told of everything");
    }
    const auto short_logs = [&] {
      operators_.look();
      return operators_.logs_are_short(missing);
    };
    if (!machines_.wait(short_logs, limit_ns)) return stuck("logs grow");
    if (!machines_.wait([&] { return range_judge_.indexes_agree(missing); }, limit_ns)) {
      return stuck("the registry does not come to know the ranges");
    }
  }

  /// Writes to every group once more. True if all writes succeed.
  bool all_written(std::string& missing) {
    bool all = true;
    const auto registry = operators_.view();
    for (const registry::GroupRecord* group : registry->groups()) {
      if (group->id == registry::kRegistryGroup) continue;
      LastWrite& last = last_writes_[group->id];
      if (last.done) continue;
      all = false;
      missing = "group " + to_string(group->id) + ": " + last.answer;
      if (!last.under_way) write_once(*group, last);
    }
    return all;
  }

  struct LastWrite {
    bool under_way = false;
    bool done = false;
    uint64_t tries = 0;
    uint64_t node = 0;  ///< The node that was asked last.
    std::string answer = "no answer";
  };

  void write_once(const registry::GroupRecord& group, LastWrite& last) {
    const registry::MemberRecord& member = group.members[last.tries++ % group.members.size()];
    SimNode& node = machines_.node(member.replica.node().value);
    if (!node.serves()) return;
    last.under_way = true;
    last.node = member.replica.node().value;
    const std::string value = "last " + to_string(group.id) + "/" + std::to_string(last.tries);
    // In a range a key of its own; "!" is less than what clients' keys go on with.
    const std::string key = group.range ? group.range->start + "!" : "last";
    node.host().write(group.id, kv::encode_put(key, value), node.host().executor(0),
                      [&last](const host::WriteResult& result) {
                        last.under_way = false;
                        last.done = result.status.is_ok();
                        last.answer = result.status.to_string();
                      });
  }

  const Settings& settings_;
  Machines machines_;
  Operators operators_;
  Clients clients_;
  RangeClients range_clients_;
  RangeJudge range_judge_;
  Watchers watchers_;
  Chaos chaos_;
  std::map<GroupId, LastWrite> last_writes_;
};

}  // namespace

RunResult run_seed(const Settings& settings, Trace trace) {
  World world(settings, std::move(trace));
  return world.run();
}

}  // namespace multiraft::sim
