#pragma once
// The responses about the state of the whole cluster.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct ZoneHealth {
  static constexpr std::string_view kSchema = "ZoneHealth";
  std::string name{};
  std::vector<uint64_t> nodes{};
  uint64_t critical_groups = 0;

  static void fields(auto& io, auto& self) {
    io(kText, "name", self.name, "The value of the label zone");
    io(kNode, "nodes", self.nodes);
    io(kCount, "critical_groups", self.critical_groups,
       "Groups that might stop if the zone failed now, including the registry");
  }
};

struct HealthProblem {
  static constexpr std::string_view kSchema = "HealthProblem";
  std::string code{};
  std::string severity{};
  std::string summary{};
  std::string advice{};
  std::string command{};

  static void fields(auto& io, auto& self) {
    io(kText, "code", self.code, "A stable name, such as nodes_dead");
    io(one_of("'notice' 'degraded' 'unavailable'"), "severity", self.severity);
    io(kText, "summary", self.summary);
    io(kText, "advice", self.advice);
    io(kText, "command", self.command, "Read the advice first. Words in capitals are placeholders");
  }
};

struct NewestBackup {
  std::string name{};
  std::string restore_point{};
  uint64_t age_seconds = 0;

  static void fields(auto& io, auto& self) {
    io(kText, "name", self.name);
    io(kTime, "restore_point", self.restore_point);
    io(kCount, "age_seconds", self.age_seconds);
  }
};

struct GroupCounts {
  uint64_t total = 0;
  uint64_t leaderless = 0;
  uint64_t under_replicated = 0;
  uint64_t differing = 0;
  uint64_t not_compared = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "total", self.total);
    io(kCount, "leaderless", self.leaderless);
    io(kCount, "under_replicated", self.under_replicated);
    io(kCount, "differing", self.differing);
    io(kCount, "not_compared", self.not_compared);
  }
};

struct RangeCounts {
  uint64_t total = 0;
  uint64_t leaderless = 0;
  uint64_t under_replicated = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "total", self.total);
    io(kCount, "leaderless", self.leaderless);
    io(kCount, "under_replicated", self.under_replicated);
  }
};

struct NodeCounts {
  uint64_t live = 0;
  uint64_t suspect = 0;
  uint64_t dead = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "live", self.live);
    io(kCount, "suspect", self.suspect);
    io(kCount, "dead", self.dead);
  }
};

struct Health {
  static constexpr std::string_view kSchema = "Health";
  std::string status{};
  uint64_t failure_tolerance = 0;
  uint64_t zone_failure_tolerance = 0;
  std::vector<ZoneHealth> zones{};
  std::vector<uint64_t> unused_without_quorum{};
  std::optional<std::vector<std::string>> lagging_feeds{};
  Nullable<NewestBackup> backup{};
  std::vector<std::string> reasons{};
  std::vector<HealthProblem> problems{};
  GroupCounts groups{};
  RangeCounts ranges{};
  NodeCounts nodes{};

  static void fields(auto& io, auto& self) {
    io(one_of("'ok' 'degraded' 'unavailable'"), "status", self.status);
    io(kCount, "failure_tolerance", self.failure_tolerance,
       "How many more nodes may fail before some group stops");
    io(kCount, "zone_failure_tolerance", self.zone_failure_tolerance,
       "How many zones may fail before some group stops; 0 without zones");
    io(kObject, "zones", self.zones, "Sorted by name");
    io(kCount, "unused_without_quorum", self.unused_without_quorum,
       "Group 1, if it has no keys and no quorum. Backups leave it out");
    io(kText, "lagging_feeds", self.lagging_feeds,
       "The names of all feeds that have the problem feed_lagging");
    io(kObject, "backup", self.backup, "The backup with the newest restore point");
    io(kText, "reasons", self.reasons, "Each says what is wrong, and what to do");
    io(kObject, "problems", self.problems,
       "The reasons in parts, and notices. Causes come before their effects");
    io(kObject, "groups", self.groups);
    io(kObject, "ranges", self.ranges);
    io(kObject, "nodes", self.nodes);
  }
};

struct SupportedVersions {
  uint64_t min = 0;
  uint64_t max = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "min", self.min);
    io(kCount, "max", self.max);
  }
};

struct Epoch {
  std::string id{};
  Nullable<std::string> parent{};
  std::string cause{};
  Nullable<std::string> began_at{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id, "Names this history of the cluster. From cluster version 7");
    io(kText, "parent", self.parent, "The epoch before");
    io(one_of("'first' 'copy' 'restore'"), "cause", self.cause);
    io(kTime, "began_at", self.began_at);
  }
};

struct Cluster {
  static constexpr std::string_view kSchema = "Cluster";
  std::string id{};
  uint64_t node = 0;
  std::string version{};
  uint64_t cluster_version = 0;
  SupportedVersions supported_versions{};
  uint64_t nodes = 0;
  uint64_t groups = 0;
  uint64_t ranges = 0;
  std::optional<std::string> security{};
  Nullable<uint64_t> registry_leader{};
  std::optional<Epoch> epoch{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kNode, "node", self.node, "The responding node");
    io(kText, "version", self.version, "The version of that node's binary");
    io(kCount, "cluster_version", self.cluster_version);
    io(kObject, "supported_versions", self.supported_versions);
    io(kCount, "nodes", self.nodes);
    io(kCount, "groups", self.groups);
    io(kCount, "ranges", self.ranges);
    io(one_of("'off' 'permissive' 'strict'"), "security", self.security);
    io(kNode, "registry_leader", self.registry_leader);
    io(kObject, "epoch", self.epoch);
  }
};

}  // namespace multiraft::responses
