#pragma once
// What the programs of test_host_process.py share.

#include <unistd.h>

#include <cstdio>
#include <memory>
#include <source_location>
#include <string>
#include <utility>

#include "multiraft/keyspace.h"
#include "multiraft/node_host.h"

namespace hosts {

using namespace multiraft;

inline constexpr int64_t kPatienceMs = 100'000;

inline void require(const Status& status,
                    std::source_location at = std::source_location::current()) {
  if (status) return;
  std::fprintf(stderr, "%s:%u: %s\n", at.file_name(), at.line(), status.to_string().c_str());
  _exit(1);
}

inline void require(bool holds, std::source_location at = std::source_location::current()) {
  require(holds ? Status::ok() : Status(StatusCode::kInternal, "the condition is false"), at);
}

inline Options plain_options(const std::string& state_dir) {
  Options options{.id = NodeId(1), .state_dir = state_dir};
  options.log_segment_bytes = 13 << 20;
  options.request_timeout_ms = kPatienceMs;
  return options;
}

inline Options keyspace_options(const std::string& state_dir) {
  Options options = plain_options(state_dir);
  options.keyspace.emplace();
  return options;
}

inline std::unique_ptr<NodeHost> start(Options options, Listener* listener = nullptr) {
  auto node = NodeHost::start(std::move(options), listener);
  require(node.status());
  require((*node)->wait_ready(kPatienceMs));
  return std::move(*node);
}

inline void write_and_read(NodeHost& node) {
  Keyspace keys(node);
  require(keys.put("key", "value").status());
  const auto page = keys.scan({});
  require(page.status());
  require(!page->items.empty());
}

}  // namespace hosts
