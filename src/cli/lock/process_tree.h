#pragma once
// Finds the descendants of this process in /proc, whatever their process group or session.

#include <sys/types.h>

#include <initializer_list>
#include <optional>
#include <string_view>
#include <vector>

namespace multiraft::cli {

struct ProcessEntry {
  pid_t pid = 0;
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;
  bool is_zombie = false;
};

/// Parses the beginning of /proc/PID/stat.
std::optional<ProcessEntry> parse_process_stat(std::string_view text);

/// Lists parents before their children, and leaves out the processes in `spared` with everything
/// below them. A process that starts during the call may be missed. The list is empty if /proc is
/// missing or belongs to another PID namespace.
std::vector<ProcessEntry> descendants(const std::vector<pid_t>& spared = {});

/// For the child of a fork: closes every file descriptor except `kept`, so that the reader of a
/// pipe does not wait for this process.
void close_descriptors_except(std::initializer_list<int> kept);

}  // namespace multiraft::cli
