#pragma once
// What the ports of one node share. Thread-safe.

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "admission/share.h"
#include "base/mutex.h"
#include "env/env.h"
#include "etcd/port/ports.h"
#include "http/hosts.h"
#include "security/node_security.h"
#include "security/tenant_gate.h"

namespace multiraft::etcd {

struct SharedPortState {
  SharedPortState(env::Environment& environment, PortOptions port_options)
      : env(environment), options(std::move(port_options)) {}

  env::Environment& env;
  const PortOptions options;
  const http::HostNames hosts{options.host_names, options.unknown_hosts, options.is_host_of_node,
                              &env.network()};
  const security::Mode mode =
      options.security != nullptr ? options.security->mode() : security::Mode::kOff;
  /// Null with Mode::kOff, and after all ports are closed.
  std::unique_ptr<security::TenantGate> gate;
  const std::unique_ptr<env::Executor> json_thread = env.start_blocking_executor("etcd-json");
  const std::shared_ptr<admission::Supply> descriptors =
      std::make_shared<admission::Supply>(options.descriptors_max);
  const std::shared_ptr<admission::Supply> memory =
      std::make_shared<admission::Supply>(options.bytes_max);

  std::atomic<uint64_t> connections{0};
  std::atomic<uint64_t> relayed_connections{0};
  std::atomic<uint64_t> refused_connections{0};
  std::atomic<uint64_t> limited_calls{0};
  std::atomic<uint64_t> insecure_calls{0};

  mutable Mutex mutex;
  std::map<GroupId, std::string> problems MR_GUARDED_BY(mutex);
  /// When each port last refused a connection because of a limit.
  std::map<GroupId, env::MonotonicTime> refused_at MR_GUARDED_BY(mutex);
};

}  // namespace multiraft::etcd
