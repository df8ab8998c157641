#include "cli/lock/process_tree.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>

namespace multiraft::cli {
namespace {

/// The entries of a directory whose names are numbers.
std::vector<int> numbers_in_directory(const char* path) {
  std::vector<int> numbers;
  DIR* directory = opendir(path);
  if (directory == nullptr) return numbers;
  while (const dirent* entry = readdir(directory)) {
    if (int number = 0; absl::SimpleAtoi(entry->d_name, &number)) numbers.push_back(number);
  }
  closedir(directory);
  return numbers;
}

std::optional<ProcessEntry> read_process_stat(const std::string& name) {
  const int file = open(("/proc/" + name + "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  std::array<char, 256> text{};
  const ssize_t size = read(file, text.data(), text.size());
  close(file);
  return parse_process_stat({text.data(), static_cast<size_t>(std::max<ssize_t>(size, 0))});
}

}  // namespace

std::optional<ProcessEntry> parse_process_stat(std::string_view text) {
  // The line is "PID (NAME) STATE PARENT GROUP SESSION ...". NAME may contain any character.
  const size_t name_end = text.rfind(") ");
  if (name_end == std::string_view::npos) return std::nullopt;
  const std::vector<std::string> fields =
      absl::StrSplit(std::string(text.substr(name_end + 2)), ' ');
  ProcessEntry entry;
  if (fields.size() < 5 ||
      !absl::SimpleAtoi(std::string(text.substr(0, text.find(' '))), &entry.pid) ||
      !absl::SimpleAtoi(fields[1], &entry.parent) || !absl::SimpleAtoi(fields[2], &entry.group) ||
      !absl::SimpleAtoi(fields[3], &entry.session) || entry.pid <= 0) {
    return std::nullopt;
  }
  entry.is_zombie = fields[0] == "Z";
  return entry;
}

std::vector<ProcessEntry> descendants(const std::vector<pid_t>& spared) {
  // The numbers in the /proc of another namespace would name unrelated processes in ours.
  const std::optional<ProcessEntry> self = read_process_stat("self");
  if (!self || self->pid != getpid()) return {};
  std::multimap<pid_t, ProcessEntry> by_parent;
  for (const pid_t pid : numbers_in_directory("/proc")) {
    if (pid == self->pid || std::ranges::count(spared, pid) > 0) continue;
    if (const auto entry = read_process_stat(std::to_string(pid))) {
      by_parent.emplace(entry->parent, *entry);
    }
  }
  std::vector<ProcessEntry> found = {*self};
  for (size_t i = 0; i < found.size(); ++i) {
    const auto [first, last] = by_parent.equal_range(found[i].pid);
    for (auto child = first; child != last; ++child) found.push_back(child->second);
  }
  found.erase(found.begin());
  return found;
}

void close_descriptors_except(std::initializer_list<int> kept) {
  std::vector<int> descriptors = numbers_in_directory("/proc/self/fd");
  // Without /proc, this range covers the descriptors that shells and multiraftctl open.
  constexpr int kUsualDescriptors = 256;
  for (int fd = 0; fd < kUsualDescriptors; ++fd) descriptors.push_back(fd);
  for (const int fd : descriptors) {
    if (std::ranges::count(kept, fd) == 0) close(fd);
  }
}

}  // namespace multiraft::cli
