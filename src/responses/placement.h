#pragma once
// The responses about placement and its rules.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct Rule {
  static constexpr std::string_view kSchema = "Rule";
  std::string id{};
  uint64_t priority = 0;
  std::optional<std::string> start{};
  std::optional<std::string> end{};
  uint64_t voters = 0;
  uint64_t learners = 0;
  std::vector<std::string> constraints{};
  std::vector<std::string> spread{};
  std::string isolation{};
  std::vector<std::string> leaders{};
  std::optional<std::string> delimiter{};
  std::optional<uint64_t> depth{};
  std::string etag{};

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kCount, "priority", self.priority);
    io(kBytes, "start", self.start);
    io(kBytes, "end", self.end);
    io(kCount, "voters", self.voters);
    io(kCount, "learners", self.learners);
    io(kText, "constraints", self.constraints);
    io(kText, "spread", self.spread);
    io(kText, "isolation", self.isolation);
    io(kText, "leaders", self.leaders);
    io(kText, "delimiter", self.delimiter);
    io(kCount, "depth", self.depth);
    io(kText, "etag", self.etag, "For If-Match, in double quotes");
  }
};

struct Rules {
  static constexpr std::string_view kSchema = "Rules";
  std::vector<Rule> rules{};

  static void fields(auto& io, auto& self) { io(kObject, "rules", self.rules); }
};

struct PlacedNode {
  static constexpr std::string_view kSchema = "PlacedNode";
  uint64_t id = 0;
  std::string labels{};
  double score = 0;
  uint64_t replicas = 0;
  uint64_t leaders = 0;
  uint64_t data_bytes = 0;
  uint64_t free_bytes = 0;
  double load = 0;
  uint64_t cpu_percent = 0;
  uint64_t incoming = 0;
  uint64_t outgoing = 0;
  std::vector<std::string> reasons{};

  static void fields(auto& io, auto& self) {
    io(kNode, "id", self.id);
    io(kText, "labels", self.labels);
    io(kReal, "score", self.score, "Lower is emptier");
    io(kCount, "replicas", self.replicas);
    io(kCount, "leaders", self.leaders);
    io(kCount, "data_bytes", self.data_bytes);
    io(kCount, "free_bytes", self.free_bytes);
    io(kReal, "load", self.load);
    io(kCount, "cpu_percent", self.cpu_percent);
    io(kCount, "incoming", self.incoming);
    io(kCount, "outgoing", self.outgoing);
    io(kText, "reasons", self.reasons);
  }
};

struct Placement {
  static constexpr std::string_view kSchema = "Placement";
  bool enabled = false;
  bool paused = false;
  bool forced = false;
  std::string waiting{};
  uint64_t moves = 0;
  double imbalance = 0;
  double leader_imbalance = 0;
  uint64_t unmet_ranges = 0;
  std::vector<std::string> unmet_rules{};
  std::vector<PlacedNode> nodes{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "enabled", self.enabled);
    io(kFlag, "paused", self.paused);
    io(kFlag, "forced", self.forced);
    io(kText, "waiting", self.waiting, "Why nothing is planned");
    io(kCount, "moves", self.moves);
    io(kReal, "imbalance", self.imbalance);
    io(kReal, "leader_imbalance", self.leader_imbalance);
    io(kCount, "unmet_ranges", self.unmet_ranges);
    io(kText, "unmet_rules", self.unmet_rules);
    io(kObject, "nodes", self.nodes);
  }
};

}  // namespace multiraft::responses
