// Gives a Tool its cluster, its storage, its terminal and its signals. The linker takes these
// functions in place of the real ones (CMakeLists.txt), so that the commands need no hooks.

#include <unistd.h>

#include <cstdio>
#include <utility>

#include "backup/agent/undo_copy.h"
#include "backup/s3/s3.h"
#include "base/assert.h"
#include "cli/exit_cleanup.h"
#include "client/access.h"
#include "connection.h"
#include "tool.h"
#include "wrapping.h"

namespace multiraft::backup_sim {

std::unique_ptr<client::Client> make_client(env::Environment& env, client::Access access,
                                            const client::Options& limits)
    MR_WRAPS("_ZN9multiraft6client11make_clientERNS_3env11EnvironmentENS0_6AccessERKNS0_7OptionsE");
Result<std::unique_ptr<storage::Storage>> open_bucket(env::Environment& env,
                                                      const s3::Options& options)
    MR_WRAPS("_ZN9multiraft2s311open_bucketERNS_3env11EnvironmentERKNS0_7OptionsE");
int is_terminal(int descriptor) MR_WRAPS("isatty");
char* read_line(char* line, int size, std::FILE* stream) MR_WRAPS("fgets");
char* real_read_line(char* line, int size, std::FILE* stream) MR_REAL("fgets");

// NOLINTNEXTLINE(performance-unnecessary-value-param): the real function has this signature.
std::unique_ptr<client::Client> make_client(env::Environment& env, client::Access /*access*/,
                                            const client::Options& limits) {
  Tool& tool = dynamic_cast<Tool&>(env);
  return connect(tool, tool.site(), limits.timeout_ms * env::kMillisecond);
}

Result<std::unique_ptr<storage::Storage>> open_bucket(env::Environment& env,
                                                      const s3::Options& options) {
  Tool& tool = dynamic_cast<Tool&>(env);
  const size_t undo_at = options.url.find("/" + agent::kUndoDirectory + "/");
  std::unique_ptr<storage::Storage> whole =
      open_unpacked(tool.scene().location_at(options.url.substr(0, undo_at)), tool, tool.read_ns);
  if (undo_at == std::string::npos) return whole;
  return storage::subdirectory(*tool.parent_locations.emplace_back(std::move(whole)),
                               options.url.substr(undo_at + 1));
}

int is_terminal(int descriptor) {
  const Tool* const tool = Tool::current();
  return descriptor == STDIN_FILENO && tool != nullptr && tool->on_question ? 1 : 0;
}

char* read_line(char* line, int size, std::FILE* stream) {
  Tool* const tool = Tool::current();
  if (tool == nullptr || stream != stdin) return real_read_line(line, size, stream);
  tool->print("\n");
  std::snprintf(line, static_cast<size_t>(size), "%s\n", tool->on_question() ? "yes" : "no");
  return line;
}

}  // namespace multiraft::backup_sim

namespace multiraft::cli {

using backup_sim::Tool;

ExitCleanup::ExitCleanup(env::Environment& env, std::function<void()> cleanup, unsigned seconds_max)
    : thread_(env.start_blocking_executor("signals")) {
  Tool& tool = *Tool::current();
  MR_ASSERT(!tool.cleanup);
  tool.cleanup = {std::move(cleanup), seconds_max * env::kSecond, thread_.get()};
  if (!tool.check_alive()) tool.terminate();
}

ExitCleanup::~ExitCleanup() {
  Tool::current()->cleanup.reset();
  thread_->stop();
}

void set_status_after_cleanup(int status) {
  Tool::current()->status_after_cleanup = static_cast<Exit>(status);
}

void clean_up_and_exit(int /*status*/) { MR_UNREACHABLE("the output of a Tool never fails"); }

void stop_if_exiting() { Tool::current()->stop_if_exiting(); }

}  // namespace multiraft::cli
