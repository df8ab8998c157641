#include "stop_drill.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/coverage.h"
#include "base/prng.h"
#include "service/administration.h"
#include "write_probe.h"

namespace multiraft::sim {
namespace {

class StopDrill {
 public:
  StopDrill(Machines& machines, Operators& operators, const Settings& settings, int64_t limit_ns)
      : machines_(machines),
        operators_(operators),
        election_ns_(settings.election_ns()),
        limit_ns_(limit_ns),
        random_(settings.seed ^ 0x570b) {}

  void run() {
    if (random_.chance(0.5) || !come_to_rest()) return;
    std::vector<uint64_t> ids = machines_.serving();
    std::erase_if(ids, [&](uint64_t id) { return !operators_.view()->node(NodeId(id)); });
    if (ids.size() < 3) return;
    for (size_t i = 0; i < 3; ++i) std::swap(ids[i], ids[i + random_.below(ids.size() - i)]);
    const uint64_t stopped = ids[0];
    // In a small cluster, the faulty node is usually the only one that may stop.
    const uint64_t faulty = random_.chance(0.25) ? stopped : ids[1];
    const uint64_t asked = random_.chance(0.5) ? ids[faulty == stopped ? 1 : 0] : ids[2];
    machines_.say(stopped, "is to be stopped as soon as that is safe");

    begin_fault(faulty, ids[2]);
    // A disk shows that it hangs only at a write, and other faults need some timeouts to show.
    const bool has_written = commit_in({registry::kRegistryGroup}, 20 * election_ns_);
    machines_.pass(4 * election_ns_);
    if (has_written && may_stop(stopped, asked)) {
      MR_COVERAGE("sim: stop allowed beside a fault");
    } else {
      MR_COVERAGE("sim: stop refused beside a fault");
      machines_.heal();
      if (!await_consent(stopped, asked)) return;
    }
    const std::set<GroupId> groups = groups_that_can_spare(stopped);
    if (machines_.node(stopped).running()) {
      machines_.crash(stopped, env::CrashMode::kKeepNone, /*down_ns=*/-1);
    }
    if (commit_in(groups, limit_ns_)) return;
    machines_.violate("UNSAFE STOP: without node " + std::to_string(stopped) + ", " + detail_);
  }

 private:
  /// A late request from the time of the faults could remove a member after the check.
  bool come_to_rest() {
    operators_.end_rules();
    return machines_.wait([this] { return operators_.are_idle(); }, limit_ns_) &&
           operators_.await_settled(limit_ns_, detail_);
  }

  /// The fault outlasts the drill, so that a group which relies on that node cannot get through.
  void begin_fault(uint64_t id, uint64_t peer) {
    const int64_t lasts_ns = 10 * limit_ns_;
    const uint64_t fault = random_.below(4);
    if (fault == 0) machines_.crash(id, env::CrashMode::kKeepAll, /*down_ns=*/-1);
    if (fault == 1) machines_.cut_off(id, lasts_ns);
    if (fault == 2) machines_.hang_disk(id, lasts_ns);
    if (fault == 3) {
      machines_.cut(id, peer, lasts_ns);
      machines_.cut(peer, id, lasts_ns);
    }
  }

  bool may_stop(uint64_t id, uint64_t asked) {
    detail_ = "no response";
    if (!machines_.node(asked).serves()) return false;
    const auto objection = std::make_shared<std::optional<std::string>>();
    machines_.node(asked).post([id, objection](service::Service& api) {
      api.administration().check_stop({NodeId(id), /*allow_small_groups=*/true},
                                      [objection](service::Reply<service::StopVerdict> reply) {
                                        *objection = reply.is_ok() ? "" : "the request failed";
                                        if (!reply.is_ok()) return;
                                        for (const std::string& reason : reply.value().reasons)
                                          **objection += reason + "; ";
                                      });
    });
    if (!machines_.wait([&] { return objection->has_value(); }, limit_ns_)) return false;
    detail_ = **objection;
    machines_.say(id, detail_.empty() ? "may stop" : "must keep running: " + detail_);
    return detail_.empty();
  }

  bool await_consent(uint64_t id, uint64_t asked) {
    const env::MonotonicTime end = machines_.now() + limit_ns_;
    while (machines_.now() < end && machines_.pass(election_ns_ / 2)) {
      if (may_stop(id, asked)) return true;
    }
    machines_.violate("STUCK: node " + std::to_string(id) + " may never stop: " + detail_);
    return false;
  }

  std::set<GroupId> groups_that_can_spare(uint64_t id) {
    const auto votes = [](const registry::MemberRecord& member) {
      return member.voter && member.confirmed && !member.leaving;
    };
    std::set<GroupId> groups;
    operators_.view()->for_each_group([&](const registry::GroupRecord& group) {
      const registry::MemberRecord* member = group.member_on(NodeId(id));
      if (group.is_reserved() || !member || !votes(*member)) return;
      // The check ignores group 1 while it is unused.
      if (group.id == registry::kDefaultGroup) {
        const GroupModel* const model = machines_.agreement().model(group.id);
        if (!model || model->content_at(LogIndex(UINT64_MAX)).empty()) return;
      }
      if (std::ranges::count_if(group.members, votes) >= 3) groups.insert(group.id);
    });
    return groups;
  }

  bool commit_in(const std::set<GroupId>& groups, int64_t limit_ns) {
    return sim::commit_in(machines_, operators_, groups, machines_.ids(), limit_ns, detail_);
  }

  Machines& machines_;
  Operators& operators_;
  const int64_t election_ns_;
  const int64_t limit_ns_;
  Prng random_;
  std::string detail_;  ///< Why the last step failed.
};

}  // namespace

void run_stop_drill(Machines& machines, Operators& operators, const Settings& settings,
                    int64_t limit_ns) {
  StopDrill(machines, operators, settings, limit_ns).run();
}

}  // namespace multiraft::sim
