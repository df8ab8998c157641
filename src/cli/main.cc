// The main program of multiraftctl.

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <new>
#include <utility>

#include "cli/command_line.h"
#include "cli/lock/signals.h"
#include "cli/revocation_notes.h"
#include "cli/session.h"
#include "client/access.h"
#include "env/posix/posix_env.h"
#include "env/posix/process.h"

namespace multiraft::cli {
namespace {

/// The general message recommends a flag that only the server has.
[[noreturn]] void exit_without_memory() {
  std::fputs("multiraftctl: out of memory: raise the memory limit of this process\n", stderr);
  std::_Exit(static_cast<int>(Exit::kFailure));
}

int run(int argc, const char* const* argv) {
  remember_inherited_signals();
  env::exit_when_resources_run_out(static_cast<int>(Exit::kFailure));
  std::set_new_handler(exit_without_memory);
  std::signal(SIGPIPE, SIG_IGN);
  const CommandLine line = parse_command_line(argc, argv);
  if (line.command == nullptr) {
    if (line.exit == Exit::kOk) {
      write_or_exit(line.text, stdout);
      flush_or_exit(stdout);
    } else {
      std::fputs(printable_lines(line.text).c_str(), stderr);
    }
    return static_cast<int>(line.exit);
  }
  Arguments globals = line.arguments;
  // The files of a script's credentials need not exist yet, as for `security init`.
  if ((line.command->uses & kUsesCluster) == 0) {
    globals = {};
    globals.set("output", line.arguments.text("output"));
  }
  auto options = Session::read_options(globals);
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  auto access = options ? client::prepare_access(*env, options->client)
                        : Result<client::Access>(options.status());
  if (!access) {
    std::fprintf(stderr, "multiraftctl: %s\n",
                 printable_message(access.status().message()).c_str());
    return static_cast<int>(Exit::kUsage);
  }
  access->names = std::make_shared<client::HostNames>();
  access->checks_release = true;
  Session session(std::move(*options), *env, std::move(*access));
  const Exit exit =
      conclude_withdrawal(session, run_command(*line.command, session, line.arguments));
  session.flush();
  return static_cast<int>(exit);
}

}  // namespace
}  // namespace multiraft::cli

int main(int argc, char** argv) { return multiraft::cli::run(argc, argv); }
