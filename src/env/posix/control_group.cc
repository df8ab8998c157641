#include "env/posix/control_group.h"

#include <algorithm>
#include <fstream>
#include <string>
#include <vector>

namespace multiraft::env {
namespace {

/// The directories of the process's group and of all groups above it. `controller` is empty for
/// version 2. The root is always included: in a container it is the process's own group.
std::vector<std::string> group_directories(const std::string& controller) {
  const std::string root = "/sys/fs/cgroup" + (controller.empty() ? "" : "/" + controller);
  std::vector<std::string> directories{root};
  std::ifstream groups("/proc/self/cgroup");
  // A line is like "0::/a/b" or "3:cpu,cpuacct:/a/b".
  for (std::string line; std::getline(groups, line);) {
    const size_t names_at = line.find(':') + 1;
    const size_t path_at = line.find(":/", names_at);
    if (path_at == std::string::npos) continue;
    const std::string names = "," + line.substr(names_at, path_at - names_at) + ",";
    if (names.find("," + controller + ",") == std::string::npos) continue;
    for (std::string path = line.substr(path_at + 1); !path.empty(); path.resize(path.rfind('/'))) {
      directories.push_back(root + path);
    }
  }
  return directories;
}

/// 0 for "max" and -1, which mean no limit, and if the file is missing.
uint64_t next_limit(std::istream& file) {
  int64_t number = 0;
  return file >> number && number > 0 ? static_cast<uint64_t>(number) : 0;
}

uint64_t limit_in(const std::string& path) {
  std::ifstream file(path);
  return next_limit(file);
}

}  // namespace

ControlGroupLimits control_group_limits() {
  ControlGroupLimits limits;
  const auto limit_memory = [&limits](uint64_t bytes) {
    if (bytes > 0) limits.memory_bytes = std::min(limits.memory_bytes, bytes);
  };
  const auto limit_time = [&limits](uint64_t quota, uint64_t period) {
    if (quota == 0 || period == 0) return;
    limits.processors = std::min(limits.processors, (quota + period - 1) / period);
  };
  for (const std::string& directory : group_directories("")) {
    limit_memory(limit_in(directory + "/memory.max"));
    limit_memory(limit_in(directory + "/memory.high"));
    std::ifstream time(directory + "/cpu.max");
    const uint64_t quota = next_limit(time);
    limit_time(quota, next_limit(time));
  }
  for (const std::string& directory : group_directories("memory")) {
    limit_memory(limit_in(directory + "/memory.limit_in_bytes"));
  }
  for (const std::string& directory : group_directories("cpu")) {
    limit_time(limit_in(directory + "/cpu.cfs_quota_us"),
               limit_in(directory + "/cpu.cfs_period_us"));
  }
  return limits;
}

}  // namespace multiraft::env
