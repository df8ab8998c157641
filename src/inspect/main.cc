// The main program of multiraft-log: inspects, verifies, prints and repairs a node's files.

#include <boost/json/serialize.hpp>

#include <cstdio>
#include <map>
#include <string>
#include <string_view>

#include "base/commit.h"
#include "base/typed_path.h"
#include "env/posix/posix_env.h"
#include "inspect/read_only_files.h"
#include "inspect/report.h"
#include "state_dir/repair.h"

namespace multiraft::inspect {
namespace {

enum class Exit : int { kOk = 0, kDamage = 1, kUsage = 2, kRefused = 3, kDisk = 5 };

constexpr std::string_view kHelp =
    R"(multiraft-log COMMAND [-state_dir=DIR | PATH] [flags]

  inspect   shows the node, its logs with their segments and groups, and its snapshots
  verify    reads every byte and reports any damage
  dump      prints the log records, one per line
  repair    -from_peers: sets damaged replicas aside, so that they are rebuilt from other nodes

PATH may be a state directory, a directory of segments, or one file (a segment, a snapshot,
a node file). The node must be stopped unless you give -live, in which case files that are
being written may look damaged. Only the repair command modifies files.

  -o text|json   text (default) or JSON; dump: one JSON object per line
  -group=N -segment=N -from=INDEX -to=INDEX    dump: print only the matching records
  -yes           repair: apply the changes; by default only the plan is shown
  -live          read the files even if the node is running
  -version       print the version and exit

Exit status: 0 success, 1 damage was found, 2 usage, 3 refused (in use, not a state directory),
5 the disk failed.
)";

struct Arguments {
  std::string command;
  std::string path;
  std::map<std::string, std::string> flags;

  bool has(const std::string& name) const { return flags.contains(name); }
  bool wants_json() const { return has("o") && flags.at("o") == "json"; }
};

Status usage(std::string message) {
  return {StatusCode::kInvalidArgument, std::move(message) + ". See multiraft-log -help"};
}

/// Flags, and whether each one takes a value.
const std::map<std::string, bool, std::less<>> kFlags = {
    {"state_dir", true}, {"o", true},     {"group", true},   {"segment", true},
    {"from", true},      {"to", true},    {"yes", false},    {"from_peers", false},
    {"live", false},     {"help", false}, {"version", false}};

Result<Arguments> parse(int argc, char** argv) {
  Arguments out;
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    if (!argument.starts_with('-') || argument.size() == 1) {
      std::string& target = out.command.empty() ? out.command : out.path;
      if (!target.empty())
        return usage("\"" + std::string(argument) + "\" is an unexpected argument");
      target = argument;
      continue;
    }
    const std::string_view body = argument.substr(argument.starts_with("--") ? 2 : 1);
    const size_t equals = body.find('=');
    std::string name(body.substr(0, equals));
    for (char& c : name) c = c == '-' ? '_' : c;
    const auto known = kFlags.find(name);
    if (known == kFlags.end()) return usage("unknown flag -" + name);
    if (!known->second) {
      if (equals != std::string_view::npos) return usage("-" + name + " takes no value");
      out.flags[name] = "true";
    } else if (equals != std::string_view::npos) {
      out.flags[name] = body.substr(equals + 1);
    } else if (i + 1 < argc) {
      out.flags[name] = argv[++i];
    } else {
      return usage("-" + name + " needs a value");
    }
  }
  if (out.has("help") || out.has("version")) return out;
  if (out.has("state_dir")) {
    if (!out.path.empty()) return usage("give either -state_dir or a path, not both");
    out.path = out.flags["state_dir"];
  }
  while (out.path.size() > 1 && out.path.back() == '/') out.path.pop_back();
  if (out.command.empty()) return usage("a command is missing");
  if (out.path.empty()) return usage("-state_dir or a path is missing");
  MR_RETURN_IF_ERROR(check_local_path(out.path));
  if (out.has("o") && out.flags["o"] != "text" && out.flags["o"] != "json") {
    return usage("-o must be text or json");
  }
  return out;
}

Exit complain(Exit exit, const std::string& text) {
  std::fprintf(stderr, "multiraft-log: %s\n", text.c_str());
  return exit;
}

Exit fail(const Status& status) {
  const bool is_disk =
      status.code() == StatusCode::kIoError || status.code() == StatusCode::kNoSpace;
  return complain(is_disk ? Exit::kDisk : Exit::kRefused, status.message());
}

/// Locks the directory: changes by a running node would look like damage. Null without a lock.
Result<std::unique_ptr<env::FileLock>> hold(env::FileSystem& fs, const std::string& path) {
  const std::string file = path + "/LOCK";
  auto exists = fs.exists(file);
  if (!exists || !*exists) return std::unique_ptr<env::FileLock>();
  auto lock = fs.lock(file);
  if (lock) return lock;
  if (lock.status().code() != StatusCode::kUnavailable) {
    return std::unique_ptr<env::FileLock>();  // A read-only copy cannot be in use.
  }
  return Status(StatusCode::kUnavailable,
                lock.status().message() + ". Stop the node first, or look with -live");
}

Exit report(env::FileSystem& files, const Arguments& arguments, Depth depth) {
  auto report = report_on(files, arguments.path, depth);
  if (!report) return fail(report.status());
  const std::string text = arguments.wants_json() ? boost::json::serialize(report->value) + "\n"
                                                  : to_text(report->value);
  std::fputs(text.c_str(), stdout);
  return report->damages > 0 ? Exit::kDamage : Exit::kOk;
}

Exit run_dump(env::FileSystem& files, const Arguments& arguments) {
  std::map<std::string, uint64_t> numbers;
  for (const std::string name : {"group", "segment", "from", "to"}) {
    if (!arguments.has(name)) continue;
    const std::string& text = arguments.flags.at(name);
    if (text.empty() || text.size() > 19 ||
        text.find_first_not_of("0123456789") != std::string::npos) {
      return complain(Exit::kUsage, usage("-" + name + "=" + text + " is not a number").message());
    }
    numbers[name] = std::stoull(text);
  }
  DumpFilter filter;
  if (numbers.contains("group")) filter.group = GroupId(numbers["group"]);
  if (numbers.contains("segment")) filter.segment = numbers["segment"];
  if (numbers.contains("from")) filter.from = LogIndex(numbers["from"]);
  if (numbers.contains("to")) filter.to = LogIndex(numbers["to"]);
  const bool json = arguments.wants_json();
  auto damages = dump(files, arguments.path, filter, [json](const boost::json::value& line) {
    std::puts((json ? boost::json::serialize(line) : to_line(line)).c_str());
  });
  if (!damages) return fail(damages.status());
  return *damages > 0 ? Exit::kDamage : Exit::kOk;
}

void show(const state_dir::RepairPlan& plan, bool done) {
  std::printf("node %s of %s\n", to_string(plan.before.node).c_str(), plan.state_dir.c_str());
  for (const std::string& name : plan.moved) {
    std::printf("  %s %s -> %s\n", done ? "moved" : "would move", name.c_str(), plan.aside.c_str());
  }
  std::printf(
      "  the node keeps its id and its cluster; its replicas are given up, and new ones are\n  "
      "filled from the other members once it joins again\n");
  std::printf(
      "  then start it with the same flags and -join=%s\n",
      plan.peers.empty() ? "ADDRESS of any other node" : plan.peers.front().raft_address.c_str());
  if (!done) std::printf("nothing was changed: add -yes to do it\n");
}

Exit repair(env::Environment& env, const Arguments& arguments) {
  if (!arguments.has("from_peers")) {
    return complain(
        Exit::kUsage,
        "the only repair is -from_peers: the node gets its data again from the other members");
  }
  auto plan = state_dir::plan_repair(env.file_system(), arguments.path);
  if (!plan) return fail(plan.status());
  const bool yes = arguments.has("yes");
  if (yes) {
    if (Status done = state_dir::apply_repair(env, *plan); !done) return fail(done);
  }
  show(*plan, yes);
  return Exit::kOk;
}

Exit run(int argc, char** argv) {
  auto arguments = parse(argc, argv);
  if (!arguments) return complain(Exit::kUsage, arguments.status().message());
  if (arguments->has("help")) {
    std::fputs(std::string(kHelp).c_str(), stdout);
    return Exit::kOk;
  }
  if (arguments->has("version")) {
    std::printf("multiraft-log " MULTIRAFT_VERSION " (commit %s)\n", built_commit());
    return Exit::kOk;
  }
  const auto env = env::make_posix_environment();
  const std::string& command = arguments->command;
  if (command == "repair") return repair(*env, *arguments);
  if (command != "inspect" && command != "verify" && command != "dump") {
    return complain(Exit::kUsage, usage("\"" + command + "\" is not a command").message());
  }
  std::unique_ptr<env::FileLock> lock;
  if (!arguments->has("live")) {
    auto held = hold(env->file_system(), arguments->path);
    if (!held) return fail(held.status());
    lock = std::move(*held);
  }
  ReadOnlyFiles files(env->file_system());
  if (command == "dump") return run_dump(files, *arguments);
  return report(files, *arguments, command == "verify" ? Depth::kVerify : Depth::kSummary);
}

}  // namespace
}  // namespace multiraft::inspect

int main(int argc, char** argv) { return static_cast<int>(multiraft::inspect::run(argc, argv)); }
