#pragma once
// The body of every error.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct MemberAddress {
  static constexpr std::string_view kSchema = "MemberAddress";
  uint64_t id = 0;
  std::string api_address{};

  static void fields(auto& io, auto& self) {
    io(kNode, "id", self.id);
    io(kText, "api_address", self.api_address);
  }
};

struct Problem {
  static constexpr std::string_view kSchema = "Problem";
  std::string type{};
  std::string title{};
  uint64_t status = 0;
  std::string detail{};
  std::string code{};
  std::optional<std::string> outcome{};
  bool retryable = false;
  std::optional<std::string> resource{};
  std::optional<uint64_t> group{};
  std::optional<uint64_t> leader{};
  std::optional<uint64_t> operation{};
  std::optional<std::vector<MemberAddress>> members{};
  std::string request_id{};

  static void fields(auto& io, auto& self) {
    io(kText, "type", self.type);
    io(kText, "title", self.title);
    io(kCount, "status", self.status);
    io(kText, "detail", self.detail, "What is wrong, and what to do");
    io(kProblemCode, "code", self.code);
    io(one_of("'not_applied' 'unknown' 'applied'"), "outcome", self.outcome,
       "For requests that change something");
    io(kFlag, "retryable", self.retryable);
    io(kText, "resource", self.resource,
       "With overloaded, pins or holds if a limit of snapshots was reached");
    io(kGroup, "group", self.group);
    io(kNode, "leader", self.leader);
    io(kDigits, "operation", self.operation, "The conflicting operation");
    io(kObject, "members", self.members, "Nodes that may be asked instead");
    io(kText, "request_id", self.request_id);
  }
};

}  // namespace multiraft::responses
