#pragma once
// The responses about operations, which are changes that take time.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct OperationReference {
  static constexpr std::string_view kSchema = "OperationReference";
  std::optional<uint64_t> operation{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "operation", self.operation, "Omitted if nothing had to be done");
  }
};

struct OperationSteps {
  uint64_t total = 0;
  uint64_t left = 0;

  static void fields(auto& io, auto& self) {
    io(kCount, "total", self.total);
    io(kCount, "left", self.left);
  }
};

struct Operation {
  static constexpr std::string_view kSchema = "Operation";
  uint64_t id = 0;
  std::string kind{};
  std::optional<uint64_t> group{};
  std::optional<uint64_t> node{};
  std::string state{};
  double progress = 0;
  OperationSteps steps{};
  std::string detail{};
  std::optional<std::vector<uint64_t>> pending_nodes{};
  std::string started{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(one_of("'change_members' 'delete_group' 'remove_node' 'drain_node' 'merge_ranges'"), "kind",
       self.kind);
    io(kGroup, "group", self.group);
    io(kNode, "node", self.node);
    io(one_of("'running' 'done' 'failed' 'cancelled'"), "state", self.state);
    io(kReal, "progress", self.progress, "From 0 to 1");
    io(kObject, "steps", self.steps);
    io(kText, "detail", self.detail, "What it waits for, or why it failed");
    io(kNode, "pending_nodes", self.pending_nodes,
       "For a running delete_group, the nodes that still have to remove their replica");
    io(kTime, "started", self.started);
  }
};

struct Operations {
  static constexpr std::string_view kSchema = "Operations";
  std::vector<Operation> operations{};
  std::optional<std::string> next_page_token{};

  static void fields(auto& io, auto& self) {
    io(kObject, "operations", self.operations);
    io(kText, "next_page_token", self.next_page_token);
  }
};

}  // namespace multiraft::responses
