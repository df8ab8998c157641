#pragma once
// The workload of the embedded library in bench/calls/run, which describes its jobs.

#include <string>

namespace multiraft::bench {

/// Joins a cluster as a node without ranges, and runs the jobs of the standard input until it ends.
/// An empty `security_dir` is for a cluster without TLS. Any error ends the process.
void run_keyspace_calls(const std::string& join_address, const std::string& security_dir);

}  // namespace multiraft::bench
