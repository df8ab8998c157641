// The commands completion, man and version, and the list of all commands.

#include <string>
#include <utility>

#include "base/commit.h"
#include "cli/manual.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

Exit run_completion(Session& session, const Arguments& arguments) {
  const std::string script = completion_script(arguments.text("SHELL"));
  if (script.empty()) return session.refuse_usage("SHELL must be bash, zsh or fish");
  session.write(script);
  return Exit::kOk;
}

Exit run_man(Session& session, const Arguments&) {
  session.write(manual_page(MULTIRAFT_VERSION));
  return Exit::kOk;
}

Exit run_version(Session& session, const Arguments&) {
  session.show(
      std::string("multiraftctl " MULTIRAFT_VERSION " (commit ") + built_commit() + ")\n",
      json::object{
          {"program", "multiraftctl"}, {"version", MULTIRAFT_VERSION}, {"commit", built_commit()}});
  return Exit::kOk;
}

}  // namespace

std::vector<Command> tool_commands() {
  return {
      {"completion",
       "Prints a shell script for command completion.",
       {{"SHELL", "bash, zsh or fish"}},
       {},
       run_completion,
       kUsesNothing},
      {"man", "Prints the manual page, for man -l.", {}, {}, run_man, kUsesNothing},
      {"version", "Prints the version of multiraftctl.", {}, {}, run_version, kUsesOutput},
  };
}

const std::vector<Command>& commands() {
  static const std::vector<Command> all = [] {
    std::vector<Command> list;
    for (auto part :
         {key_commands(),       snapshot_commands(),   feed_commands(),   lock_commands(),
          cluster_commands(),   group_commands(),      change_commands(), range_commands(),
          placement_commands(), watch_commands(),      backup_commands(), backup_record_commands(),
          fence_commands(),     user_commands(),       unsafe_commands(), set_aside_commands(),
          security_commands(),  revocation_commands(), bench_commands(),  tool_commands()}) {
      for (Command& command : part) list.push_back(std::move(command));
    }
    return list;
  }();
  return all;
}

const std::vector<OptionSpec>& global_options() {
  static const std::vector<OptionSpec> options = {
      {"endpoints", "LIST", "servers, HOST:PORT, separated by commas (default: localhost:9090)"},
      {"cluster-id", "ID", "use only nodes of this cluster; `cluster status` shows its id"},
      {"output", "FORMAT", "table (default), json or yaml"},
      {"group", "N", "the group to work with"},
      {"timeout", "SECONDS", "time limit for a request with all of its retries (default: 15)"},
      {"cacert", "FILE", "CA certificates for verifying the servers, such as the cluster's ca.crt"},
      {"token-file", "FILE", "a file with your token, which can also be in MULTIRAFTCTL_TOKEN"},
      {"cert", "FILE", "your client certificate, instead of a token"},
      {"key", "FILE", "the private key of the client certificate"},
      {"security-dir", "DIR",
       "act as the admin with an admin directory, or as the node with a node directory"},
  };
  return options;
}

}  // namespace multiraft::cli
