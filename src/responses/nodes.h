#pragma once
// The responses about nodes, their events and their traffic.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct NodeDisk {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "total_bytes", self.total_bytes);
    io(kCount, "free_bytes", self.free_bytes);
  }
};

struct NodeLoad {
  double cpu = 0;

  static void fields(auto& io, auto& self) { io(kReal, "cpu", self.cpu, "CPU usage, in cores"); }
};

struct Node {
  static constexpr std::string_view kSchema = "Node";
  uint64_t id = 0;
  std::string raft_address{};
  std::string api_address{};
  std::string state{};
  bool is_self = false;
  std::vector<uint64_t> groups{};
  uint64_t ranges = 0;
  uint64_t leaders = 0;
  Nullable<uint64_t> last_heard_ms{};
  Nullable<uint64_t> age_ms{};
  std::optional<std::string> version{};
  std::optional<std::string> started{};
  std::optional<Labels> labels{};
  std::optional<NodeDisk> disk{};
  std::optional<NodeLoad> load{};

  static void fields(auto& io, auto& self) {
    io(kNode, "id", self.id);
    io(kText, "raft_address", self.raft_address);
    io(kText, "api_address", self.api_address);
    io(one_of("'live' 'suspect' 'dead' 'draining' 'leaving'"), "state", self.state);
    io(kFlag, "self", self.is_self);
    io(kCount, "groups", self.groups, "The ids of its explicit groups");
    io(kCount, "ranges", self.ranges);
    io(kCount, "leaders", self.leaders);
    io(kCount, "last_heard_ms", self.last_heard_ms);
    io(kCount, "age_ms", self.age_ms, "The age of the following fields, which the node announces");
    io(kText, "version", self.version);
    io(kTime, "started", self.started);
    io(kLabels, "labels", self.labels);
    io(kObject, "disk", self.disk);
    io(kObject, "load", self.load);
  }
};

struct Nodes {
  static constexpr std::string_view kSchema = "Nodes";
  std::vector<Node> nodes{};
  std::optional<std::string> next_page_token{};

  static void fields(auto& io, auto& self) {
    io(kObject, "nodes", self.nodes);
    io(kText, "next_page_token", self.next_page_token);
  }
};

/// These fields appear directly in the verdict about a node or a zone.
struct Verdict {
  bool ok = false;
  bool down = false;
  std::vector<std::string> reasons{};
  std::vector<std::string> warnings{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "ok", self.ok);
    io(kFlag, "down", self.down, "The node, or each node of the zone, is considered dead already");
    io(kText, "reasons", self.reasons, "Why the cluster needs the node or the zone");
    io(kText, "warnings", self.warnings, "What was accepted, or could not be checked");
  }
};

struct StopVerdict {
  static constexpr std::string_view kSchema = "StopVerdict";
  uint64_t node = 0;
  Verdict verdict{};

  static void fields(auto& io, auto& self) {
    io(kNode, "node", self.node);
    Verdict::fields(io, self.verdict);
  }
};

struct ZoneStopVerdict {
  static constexpr std::string_view kSchema = "ZoneStopVerdict";
  std::string zone{};
  Verdict verdict{};

  static void fields(auto& io, auto& self) {
    io(kText, "zone", self.zone);
    Verdict::fields(io, self.verdict);
  }
};

struct Event {
  static constexpr std::string_view kSchema = "Event";
  uint64_t id = 0;
  std::string time{};
  std::string severity{};
  std::string text{};
  Labels labels{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kTime, "time", self.time);
    io(one_of("'debug' 'info' 'warning' 'error'"), "severity", self.severity);
    io(kText, "text", self.text);
    io(kLabels, "fields", self.labels);
  }
};

struct Events {
  static constexpr std::string_view kSchema = "Events";
  std::vector<Event> events{};

  static void fields(auto& io, auto& self) { io(kObject, "events", self.events); }
};

struct TrafficSample {
  static constexpr std::string_view kSchema = "TrafficSample";
  double requests_per_s = 0;
  double errors_per_s = 0;
  Nullable<double> p99_ms{};

  static void fields(auto& io, auto& self) {
    io(kShortReal, "requests_per_s", self.requests_per_s);
    io(kShortReal, "errors_per_s", self.errors_per_s,
       "Responses with status 429, or 500 and above");
    io(kShortReal, "p99_ms", self.p99_ms, "Null without requests");
  }
};

struct Traffic {
  static constexpr std::string_view kSchema = "Traffic";
  uint64_t node = 0;
  uint64_t interval_s = 0;
  std::vector<TrafficSample> samples{};

  static void fields(auto& io, auto& self) {
    io(kNode, "node", self.node);
    io(kCount, "interval_s", self.interval_s);
    io(kObject, "samples", self.samples, "Newest last");
  }
};

}  // namespace multiraft::responses
