#include "tool.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "cli/command_line.h"
#include "cli/session.h"

namespace multiraft::backup_sim {
namespace {

const std::string kKeyFile = "/backup.key";

std::vector<std::string> split_words(std::string_view line) {
  std::vector<std::string> words;
  bool is_quoted = false;
  bool is_in_word = false;
  for (const char c : line) {
    if (c == ' ' && !is_quoted) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) words.emplace_back();
    is_quoted ^= c == '\'';
    if (c != '\'') words.back() += c;
  }
  return words;
}

template <int kDescriptor>
ssize_t write_stream(void* /*cookie*/, const char* bytes, size_t size) {
  const std::string_view text(bytes, size);
  // The message of an assertion is for the person who runs the simulation.
  if (Tool::current() == nullptr || text.starts_with("FATAL "))
    return write(kDescriptor, bytes, size);
  Tool::current()->print(text);
  return static_cast<ssize_t>(size);
}

/// A buffer would mix the texts of several processes.
template <int kDescriptor>
std::FILE* open_stream() {
  std::FILE* const stream = fopencookie(
      nullptr, "w",
      {.read = nullptr, .write = write_stream<kDescriptor>, .seek = nullptr, .close = nullptr});
  MR_ASSERT(stream != nullptr);
  std::setvbuf(stream, nullptr, _IONBF, 0);
  return stream;
}

}  // namespace

std::string text_after(std::string_view text, std::string_view before, std::string_view ends) {
  const size_t at = text.find(before);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + before.size());
  return std::string(text.substr(0, text.find_first_of(ends)));
}

Tool::Tool(Scene& scene, const Site& site, std::string name, const Machine& machine)
    : Process(scene.scheduler, machine, scene.random.next()),
      scene_(scene),
      site_(site),
      name_(std::move(name)) {
  const auto put_key = [this](const std::string& path, const storage::EncryptionKey& key) {
    const std::string bytes(key.bytes.begin(), key.bytes.end());
    MR_ASSERT(file_system().write_file_atomically(path, bytes).is_ok());
  };
  put_key(kKeyFile, kLocationKey);
  put_key(kOtherKeyFile, {{9, 9, 9}});
}

void Tool::prepare_program() {
  std::vector<std::string> names;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    if (text.starts_with("MULTIRAFTCTL_") || text.starts_with("AWS_")) {
      names.emplace_back(text.substr(0, text.find('=')));
    }
  }
  // NOLINTBEGIN(concurrency-mt-unsafe): the program has one real thread.
  for (const std::string& name : names) unsetenv(name.c_str());
  setenv("TMPDIR", kTemporaryDirectory.c_str(), /*replace=*/1);
  // NOLINTEND(concurrency-mt-unsafe)
  stdout = open_stream<STDOUT_FILENO>();
  stderr = open_stream<STDERR_FILENO>();
}

Tool* Tool::current() { return dynamic_cast<Tool*>(Process::current()); }

std::string Tool::words_for(const Location& location) {
  return location.url + (location.is_encrypted ? " --key-file " + kKeyFile : "");
}

std::optional<Exit> Tool::run(const std::string& line) {
  if (scene_.is_over()) return std::nullopt;
  scene_.note(name_ + " runs " + line);
  scene_.commands.push_back(this);
  // A killed process has no effect any more, but some commands end only through their cleanup.
  const auto unwind = std::make_shared<Task>([this] { begin_cleanup(); });
  on_kill(unwind);
  start_blocking_executor("main")->run_and_wait([&] {
    const Exit exit = run_main(line);
    stop_if_exiting();
    if (check_alive()) exit_ = exit;
  });
  kill();
  std::erase(scene_.commands, this);
  const bool may_leave_hold = !has_succeeded() || has_met_storage_failure;
  std::erase_if(scene_.running_holds, [&](const auto& hold) {
    if (hold.second == this && may_leave_hold) scene_.abandoned_holds.insert(hold.first);
    return hold.second == this;
  });
  scene_.note(name_ + (exit_ ? absl::StrCat(" exits with ", static_cast<int>(*exit_))
                             : " ends by a signal"));
  return exit_;
}

Exit Tool::run_main(const std::string& line) {
  const std::vector<std::string> words = split_words("multiraftctl --endpoints node:9001 " + line);
  std::vector<const char*> argv;
  for (const std::string& word : words) argv.push_back(word.c_str());
  const cli::CommandLine parsed =
      cli::parse_command_line(static_cast<int>(argv.size()), argv.data());
  if (parsed.command == nullptr) {
    scene_.fail("MODEL: multiraftctl does not accept " + line + ": " + parsed.text);
    return parsed.exit;
  }
  Result<cli::Session::Options> options = cli::Session::read_options(parsed.arguments);
  MR_ASSERT(options.is_ok());
  cli::Session session(std::move(*options), *this, client::Access{{env::Address{"node", 9001}}});
  return cli::run_command(*parsed.command, session, parsed.arguments);
}

void Tool::terminate() {
  if (cleanup) return begin_cleanup();
  kill();
}

void Tool::begin_cleanup() {
  if (!cleanup || std::exchange(is_exiting_, true)) return;
  cleanup->thread->post([this, pending = *cleanup] {
    const std::unique_ptr<env::Executor> alarm = start_blocking_executor("alarm");
    alarm->post([&] {
      if (sleep(pending.patience_ns)) kill();
    });
    pending.run();
    if (check_alive()) exit_ = status_after_cleanup;
    kill();
  });
}

void Tool::stop_if_exiting() {
  while (is_exiting_ && check_alive() && sleep(kMinute)) {
  }
}

void Tool::print(std::string_view text) {
  if (!check_alive()) return;
  output_ += text;
  for (size_t end = 0; (end = output_.find('\n', noted_bytes_)) != std::string::npos;) {
    scene_.note(name_ + ": " + output_.substr(noted_bytes_, end - noted_bytes_));
    noted_bytes_ = end + 1;
  }
}

std::string Tool::describe_end() const {
  if (!exit_) return "ends by a signal";
  const std::string lines(absl::StripTrailingAsciiWhitespace(output_));
  return absl::StrCat("exits with ", static_cast<int>(*exit_), ": ",
                      lines.substr(lines.rfind('\n') + 1));
}

}  // namespace multiraft::backup_sim
