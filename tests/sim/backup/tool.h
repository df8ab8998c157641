#pragma once
// One run of the real multiraftctl, from its command line to its exit status.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command.h"
#include "process.h"
#include "scene.h"

namespace multiraft::backup_sim {

using cli::Exit;

/// A file on each machine, which has a key that no location uses.
inline const std::string kOtherKeyFile = "/other.key";

/// The text after the first `before`, up to one of the characters `ends`. Empty if there is none.
std::string text_after(std::string_view text, std::string_view before, std::string_view ends);

/// Its endpoints lead to the cluster that the site has at the time of each request, and the URL of
/// any location of the scene opens that location.
class Tool final : public Process {
 public:
  /// `name` begins its lines in a replay. The references outlive it.
  Tool(Scene& scene, const Site& site, std::string name, const Machine& machine = kWorkingMachine);

  /// Takes over the standard streams, and the variables that commands read. Call it first in
  /// main().
  static void prepare_program();
  /// The one whose thread is running, or null.
  static Tool* current();
  /// The words of a command that name a location, with its key if it has one.
  static std::string words_for(const Location& location);

  /// Runs the words after "multiraftctl", which may have single quotes. Blocks, and returns nothing
  /// if a signal has ended the process. Call it once.
  std::optional<Exit> run(const std::string& line);
  /// SIGTERM.
  void terminate();
  int64_t started_ns() const { return started_ns_; }
  /// Both streams, as far as they were written before the process ended.
  const std::string& output() const { return output_; }
  bool has_printed(std::string_view text) const { return output_.find(text) != std::string::npos; }
  bool has_succeeded() const { return exit_ == Exit::kOk; }
  /// "exits with 4: " and the last line.
  std::string describe_end() const;

  /// The operator at the terminal, who may take a while to agree. Without it there is no terminal.
  std::function<bool()> on_question;
  /// Once it has written to a location, each read takes so much longer.
  int64_t read_ns = 0;

  // -- For the functions that replace those of the program.
  Scene& scene() const { return scene_; }
  const Site& site() const { return site_; }
  void print(std::string_view text);
  struct Cleanup {
    std::function<void()> run;
    int64_t patience_ns = 0;
    env::Executor* thread = nullptr;
  };
  std::optional<Cleanup> cleanup;
  std::optional<Exit> status_after_cleanup;
  /// The locations of which it has opened only a directory.
  std::vector<std::unique_ptr<storage::Storage>> parent_locations;
  /// Blocks until the process has ended, if its cleanup has begun.
  void stop_if_exiting();

 private:
  Exit run_main(const std::string& line);
  void begin_cleanup();

  Scene& scene_;
  const Site& site_;
  const std::string name_;
  const int64_t started_ns_ = scene_.now_ns();
  std::string output_;
  size_t noted_bytes_ = 0;
  bool is_exiting_ = false;
  std::optional<Exit> exit_;
};

}  // namespace multiraft::backup_sim
