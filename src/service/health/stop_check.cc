#include "service/health/stop_check.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/sorted_ids.h"
#include "service/health/names.h"

namespace multiraft::service {
namespace {

class StopCheck {
 public:
  StopCheck(cluster::ReplicationView& replication, const Zones& zones, const StopRequest& request)
      : replication_(replication),
        zones_(zones),
        request_(request),
        stopped_(request.zone.empty() ? std::vector{request.node} : zones.nodes().at(request.zone)),
        subject_(request.zone.empty() ? "node " + to_string(request.node)
                                      : "zone " + request.zone) {}

  StopVerdict run() {
    replication_.registry().for_each_group([this](const registry::GroupRecord& group) {
      const auto is_there = [this](const auto& m) { return may_stop(m.replica.node()); };
      if (group.is_reserved() || replication_.is_unused(group)) return;
      if (std::ranges::any_of(group.members, is_there)) visit(group);
    });
    StopVerdict verdict;
    verdict.is_down = std::ranges::all_of(stopped_, [this](NodeId node) {
      return replication_.condition(node).state == nodes::CopyState::kDown;
    });
    for (const auto& [cause, groups] : endangered_) {
      verdict.reasons.push_back(cause + ", so these groups need " + subject_ + ": " +
                                groups.text());
    }
    if (unknown_.count() > 0) {
      verdict.reasons.push_back("no leader has reported on these groups: " + unknown_.text());
    }
    if (small_.count() > 0) {
      const std::string text = "groups with fewer than three voters are unavailable while " +
                               subject_ + " is down: " + small_.text();
      if (request_.allow_small_groups) {
        verdict.warnings.push_back(text);
      } else {
        verdict.reasons.push_back(text + ". Add voters, or accept this with --allow-small-groups");
      }
    }
    return verdict;
  }

 private:
  using Copy = nodes::Copy;
  using Source = cluster::GroupReplication::Source;

  bool stops(NodeId node) const { return contains(stopped_, node); }
  bool may_stop(NodeId node) const {
    return stops(node) || (!request_.zone.empty() && zones_.of(node).empty());
  }

  void visit(const registry::GroupRecord& group) {
    const cluster::GroupReplication now = replication_.of(group);
    const std::vector<Copy> later = after_change(group, now.copies);
    if (!votes_in(now.copies) && !votes_in(later)) return;
    const auto is_other = [this](const Copy& copy) { return !stops(copy.node); };
    if (votes_in(now.copies) && cluster::spare_voters(now.copies, is_other) < 0 &&
        now.listed_voters < 3) {
      return add_group(small_, group);
    }
    if (!request_.zone.empty() && cluster::spare_voters(later, is_other) < 0) {
      return add_group(endangered_["too few voters are in other zones (see multiraftctl health)"],
                       group);
    }
    for (const std::vector<Copy>* copies : {&now.copies, &later}) {
      if (!keeps_quorum(*copies)) return add_group(endangered_[cause_in(*copies)], group);
    }
    if (!now.has_leader() || now.source == Source::kMembers) add_group(unknown_, group);
  }

  bool votes_in(const std::vector<Copy>& copies) const {
    return std::ranges::any_of(
        copies, [this](const Copy& copy) { return may_stop(copy.node) && copy.votes(); });
  }

  /// A membership change that is under way may take effect just before the stop. A new voter is
  /// promoted only after it has caught up, so it is as good as its node.
  std::vector<Copy> after_change(const registry::GroupRecord& group, const std::vector<Copy>& now) {
    std::vector<Copy> voters;
    for (const registry::MemberRecord& member : group.members) {
      if (!member.voter || member.leaving) continue;
      Copy voter{member.replica.node(), true};
      voter.state = replication_.condition(voter.node).state;
      for (const Copy& copy : now) {
        if (copy.node == voter.node && copy.votes()) voter.state = copy.state;
      }
      voters.push_back(voter);
    }
    return voters;
  }

  /// Why the group cannot rely on this copy during the stop. Empty if it can.
  std::string objection_to(const Copy& copy) {
    if (copy.state != nodes::CopyState::kCurrent) return std::string(copy_state_text(copy.state));
    if (may_stop(copy.node)) return "has no known zone and may be in " + subject_;
    if (replication_.condition(copy.node).disk_low) return "has a nearly full disk";
    // A drain is recorded in the registry. So if two operators each drain a node and then ask, at
    // least one of them sees the other's drain.
    if (!replication_.registry().node(copy.node)->draining) return {};
    return "is drained and may be about to stop (if nobody is going to stop it, run multiraftctl "
           "node undrain " +
           to_string(copy.node) + ")";
  }

  bool hears(NodeId listener, NodeId speaker) {
    const auto& report = replication_.condition(listener).replication;
    return !report || !contains(report->unheard, speaker);
  }

  /// Voters that all reach today's leader need not reach each other, so one of those that remain
  /// must be connected to a quorum.
  bool keeps_quorum(const std::vector<Copy>& copies) {
    const auto remains = [this](const Copy& copy) {
      return copy.votes() && !stops(copy.node) && objection_to(copy).empty();
    };
    return std::ranges::any_of(copies, [&](const Copy& leader) {
      const auto follows = [&](const Copy& copy) {
        return remains(copy) && hears(copy.node, leader.node) && hears(leader.node, copy.node);
      };
      return remains(leader) && cluster::spare_voters(copies, follows) >= 0;
    });
  }

  std::string cause_in(const std::vector<Copy>& copies) {
    std::string cause = "a membership change is in progress";
    for (const Copy& copy : copies) {
      if (!copy.votes() || stops(copy.node)) continue;
      const std::string name = "node " + to_string(copy.node);
      if (const std::string why = objection_to(copy); !why.empty()) return name + " " + why;
      for (const Copy& other : copies) {
        if (!other.votes() || stops(other.node) || hears(copy.node, other.node)) continue;
        cause = name + " does not hear from node " + to_string(other.node);
      }
    }
    return cause;
  }

  cluster::ReplicationView& replication_;
  const Zones& zones_;
  const StopRequest request_;
  const std::vector<NodeId> stopped_;  ///< Ascending.
  const std::string subject_;
  std::map<std::string, NameList> endangered_;  ///< By cause.
  NameList unknown_;
  NameList small_;
};

}  // namespace

StopVerdict assess_stop(cluster::ReplicationView& replication, const Zones& zones,
                        const StopRequest& request) {
  return StopCheck(replication, zones, request).run();
}

}  // namespace multiraft::service
