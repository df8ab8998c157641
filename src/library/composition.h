#pragma once
// Translates the options of the library into those of a node.

#include <memory>
#include <string>

#include "env/env.h"
#include "env/posix/posix_env.h"
#include "multiraft/options.h"
#include "multiraft/status.h"
#include "node/kv_node.h"
#include "security/node_security.h"
#include "state_dir/init_marker.h"

namespace multiraft::library {

/// A wait in nanoseconds. One of more than a year is cut to that, or it could overflow the clock.
int64_t wait_ns(int64_t wait_ms);

/// kInvalidArgument names the first invalid option.
Status check(const Options& options);
state_dir::FirstStart first_start(const Options& options);

security::NodeSecurityOptions security_options(const Options& options);
/// A node that needs no credentials serves only its own machine, unless Options::insecure is set.
env::Reach reach_of(const Options& options);
/// kInvalidArgument if it does, but its options or its state directory name another machine.
Status check_reach(env::Environment& env, const Options& options);

/// Parses `text`. Port 0 is replaced by a port that is free at the moment, for TCP and UDP: the
/// node has to announce its address before it listens.
Result<env::Address> choose_listen_address(env::Environment& env, const std::string& text);

/// kInvalidArgument: Options::join contains an invalid address. `options.state_machines` must
/// outlive the node. With Options::keyspace the engine is left to node::KvNode.
Result<node::NodeOptions> node_options(const Options& options, const env::Address& listen,
                                       const std::string& advertised);

/// kConflict if the state directory was made with Options::keyspace and is opened without, or the
/// reverse: the states would be missing, and the logs no longer have all that is in them. Call it
/// when the directory is locked.
Status check_kind_of_directory(env::FileSystem& fs, const Options& options);

// -- With Options::keyspace.
node::KvNodeOptions kv_node_options(const Options& options);
/// `env` must outlive the engine.
Result<std::unique_ptr<kv::KvEngine>> open_engine(env::Environment& env, const Options& options,
                                                  const kv::KvListeners& listeners);
cluster::PlacementOptions placement_options(env::Environment& env, const Options& options);

}  // namespace multiraft::library
