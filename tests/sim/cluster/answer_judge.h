#pragma once
// Judges what the router answers a client of the sharded keyspace about several keys or ranges,
// against the replayed ranges. Each check returns the violation, or an empty string.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "key_space.h"
#include "service/service.h"

namespace multiraft::sim {

/// For each key, a write that a read must not miss. Empty for local reads, which may miss any.
using Acknowledged = std::map<std::string, kv::Revision>;

class AnswerJudge {
 public:
  /// Both must outlive it. `before`: what was acknowledged when the request began.
  AnswerJudge(const KeySpace& truth, const Acknowledged& before) : truth_(truth), before_(before) {}

  /// The keys in [start, end) were read from a state at this revision.
  std::string state(std::string_view start, std::string_view end, kv::Revision revision) const;
  /// A key was read from some state.
  std::string value(const std::string& key, const ShownValue& shown) const;
  std::string page(const service::ScanQuery& query, const kv::ScanPage& page) const;
  std::string count(const service::ScanQuery& query, uint64_t count) const;

 private:
  kv::Revision newest(const std::string& key) const;
  std::string absent(const std::string& start, const std::string& end) const;

  const KeySpace& truth_;
  const Acknowledged& before_;
};

}  // namespace multiraft::sim
