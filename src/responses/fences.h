#pragma once
// The responses about write fences.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"
#include "responses/history.h"

namespace multiraft::responses {

struct Fence {
  static constexpr std::string_view kSchema = "Fence";
  uint64_t id = 0;
  uint64_t token = 0;
  SpanFields span{};
  std::string holder{};
  std::string phase{};
  std::string note{};
  std::string created_at{};
  std::string now{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kDigits, "token", self.token, "For the reads and writes of the holder");
    SpanFields::fields(io, self.span);
    io(kText, "holder", self.holder);
    io(one_of("'writes' 'all' 'lifting'"), "phase", self.phase,
       "What the fence refuses. In the phase all, its keys may be half changed");
    io(kText, "note", self.note, "What the holder tells operators");
    io(kTime, "created_at", self.created_at);
    io(kTime, "now", self.now, "The time of this response, by the cluster's clock");
  }
};

struct Fences {
  static constexpr std::string_view kSchema = "Fences";
  std::vector<Fence> fences{};
  std::string epoch{};

  static void fields(auto& io, auto& self) {
    io(kObject, "fences", self.fences);
    io(kText, "epoch", self.epoch, "The id of the cluster's epoch");
  }
};

}  // namespace multiraft::responses
