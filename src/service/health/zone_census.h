#pragma once
// The part of the census that asks whether each group would survive the loss of a zone.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "cluster/replication/replication_view.h"
#include "service/health/health.h"
#include "service/health/zones.h"
#include "service/name_list.h"

namespace multiraft::service {

class ZoneCensus {
 public:
  /// Both must outlive this object.
  ZoneCensus(cluster::ReplicationView& replication, const Zones& zones)
      : replication_(replication), zones_(zones) {}

  void visit(const registry::GroupRecord& group, const cluster::GroupReplication& now);
  /// Fills in the tolerance and the zones, and adds the problems.
  void report(Health& health) const;

 private:
  /// What takes the majority of a group out of its zone.
  enum class Remedy : uint8_t { kAutomatic, kSetMembers, kChangeRule };
  /// What a rule allows, whichever nodes are up.
  enum class Reach : uint8_t { kSpreads, kDoesNotSpread, kConfines };
  struct Exposed {
    NameList groups;
    const registry::GroupRecord* first = nullptr;
    bool has_range = false;
  };

  void count_tolerance(const cluster::GroupReplication& now);
  int tolerance_of(const std::vector<nodes::Copy>& copies, bool nodes::Copy::*half) const;
  void check_layout(const registry::GroupRecord& group, const cluster::GroupReplication& now);
  std::string_view critical_zone(const std::vector<nodes::Copy>& copies,
                                 cluster::CopyFilter counts) const;
  Reach reach_of(const placement::Rule& rule);

  Problem describe(std::string_view zone, Remedy remedy, const Exposed& exposed) const;
  bool advise_on_missing_zone(Problem& problem) const;
  std::string better_members(const registry::GroupRecord& group) const;
  void report_drained_zones(Health& health) const;
  void report_unknown_zones(std::vector<Problem>& problems) const;

  cluster::ReplicationView& replication_;
  const Zones& zones_;
  std::optional<int> tolerance_;
  uint64_t critical_everywhere_ = 0;  ///< Groups that count as critical in every zone.
  std::map<std::string_view, uint64_t> critical_;
  std::map<std::tuple<std::string_view, Remedy>, Exposed> exposed_;
  NameList confined_;
  std::map<const placement::Rule*, Reach> reaches_;
};

}  // namespace multiraft::service
