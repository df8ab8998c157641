// A program that embeds a node, and treats its process as the mode in its argument says.

#include <fcntl.h>
#include <openssl/evp.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <stdexcept>
#include <thread>

#include "common.h"
#include "multiraft/key_lock.h"
#include "multiraft/key_value_store.h"
#include "multiraft/optimistic_transaction.h"

namespace hosts {
namespace {

constexpr GroupId kGroup{1};

template <class Condition>
void await(Condition holds) {
  while (!holds()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

ptrdiff_t count_entries(const char* directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

int exit_status_of(pid_t child) {
  int status = -1;
  require(waitpid(child, &status, 0) == child && WIFEXITED(status));
  return WEXITSTATUS(status);
}

void await_end_of_input() {
  char byte = 0;
  require(read(STDIN_FILENO, &byte, 1) == 0);
}

Options engine_options(const std::string& state_dir, const std::string& keys) {
  Options options = plain_options(state_dir);
  auto engine = key_value_engine({.directory = keys});
  require(engine.status());
  options.state_machines = std::move(*engine);
  return options;
}

Options secure_options(uint32_t id, const NodeHost* first = nullptr) {
  Options options = keyspace_options("state-" + std::to_string(id));
  options.id = NodeId(id);
  options.security_dir = "security";
  if (first != nullptr) options.join = {first->address()};
  return options;
}

/// Its destructor runs after each handler of exit() that the library could have registered.
struct Globals {
  Globals() {
    if (std::getenv("START_BEFORE_MAIN") == nullptr) return;
    node = start(keyspace_options("state"));
    write_and_read(*node);
  }
  ~Globals() {
    if (last_words != nullptr) last_words();
  }
  std::unique_ptr<NodeHost> node;
  std::unique_ptr<KeyLock> lock;
  std::unique_ptr<KeyWatch> watch;
  std::unique_ptr<KeySnapshot> snapshot;
  void (*last_words)() = nullptr;
} globals;

void node_in_a_global() {
  globals.node = start(keyspace_options("state"));
  write_and_read(*globals.node);
}

void node_before_main() { write_and_read(*globals.node); }

void scan_during_exit() {
  globals.node = start(engine_options("state", "keys"));
  globals.last_words = [] {
    KeyValueStore store(*globals.node, kGroup);
    require(store.put("key", "value").status());
    for (int i = 0; i < 3; ++i) require(store.scan("", "", 10)->size() == 1);
  };
  globals.last_words();
}

/// The program uses OpenSSL first. A second node joins over TLS while the process exits.
void exit_with_running_nodes() {
  require(EVP_get_digestbyname("SHA256") != nullptr);
  static NodeHost* const kFirst = start(secure_options(1)).release();
  std::thread([] {
    for (Keyspace keys(*kFirst);;) (void)keys.put("busy", "value");
  }).detach();
  globals.last_words = [] { write_and_read(*start(secure_options(2, kFirst)).release()); };
  std::exit(0);
}

void exit_in_a_callback() {
  globals.node = start(engine_options("state", "keys"));
  globals.node->read_async(kGroup, Consistency::kLocal, [](auto&&...) { std::exit(0); });
  for (;;) pause();
}

void change_directory() {
  const std::filesystem::path home = std::filesystem::current_path();
  std::filesystem::create_directory("elsewhere");
  {
    const auto with_engine = start(engine_options("state", "keys"));
    const auto with_keyspace = start(secure_options(1));
    std::filesystem::current_path("elsewhere");
    require(KeyValueStore(*with_engine, kGroup).put("key", "value").status());
    require(with_engine->take_snapshot(kGroup).status());
    require(with_engine->create_group(GroupId(2), {NodeId(1)}));
    write_and_read(*with_keyspace);
  }
  require(std::filesystem::is_empty("."));
  const auto again = start(engine_options(home / "state", home / "keys"));
  require(KeyValueStore(*again, kGroup).get("key")->has_value());
}

uint64_t blocked_signals(const std::filesystem::path& task) {
  std::ifstream status(task / "status");
  for (std::string word; status >> word;) {
    if (word == "SigBlk:" && status >> word) return std::stoull(word, nullptr, 16);
  }
  return UINT64_MAX;  // The thread has ended.
}

void signals() {
  const uint64_t before = blocked_signals("/proc/thread-self");
  const auto node = start(keyspace_options("state"));
  write_and_read(*node);
  require(blocked_signals("/proc/thread-self") == before);
  for (const int signal : {SIGTERM, SIGINT, SIGPIPE, SIGCHLD, SIGALRM, SIGWINCH, SIGRTMIN}) {
    struct sigaction action {};
    require(sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_DFL);
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
      if (task.path().filename() == std::to_string(getpid())) continue;
      require((blocked_signals(task) >> (signal - 1) & 1) == 1);
    }
  }
}

void child_exits() {
  node_in_a_global();
  Keyspace keys(*globals.node);
  globals.lock =
      std::make_unique<KeyLock>(std::move(*KeyLock::acquire(keys, "lock", {.ttl_seconds = 600})));
  globals.watch = std::move(*keys.watch({}));
  globals.snapshot = std::move(*keys.snapshot({}));
  const pid_t child = fork();
  if (child == 0) {
    require(keys.get("key").status().message().find("parent process") != std::string::npos);
    require(globals.node->propose(kGroup, "command").outcome == Outcome::kNotApplied);
    require(globals.node->wait_ready().code() == StatusCode::kCancelled);
    globals.node->stop();
    std::exit(0);
  }
  require(exit_status_of(child) == 0);
  write_and_read(*globals.node);
  require(globals.lock->renew());
  require(globals.snapshot->count().status());
  require(!globals.watch->next(kPatienceMs)->empty());
  require(NodeHost::start(keyspace_options("state")).status().code() == StatusCode::kUnavailable);
}

void child_starts_a_node() {
  node_in_a_global();
  const pid_t child = fork();
  if (child == 0) {
    globals.node = start(keyspace_options("child"));
    write_and_read(*globals.node);
    std::exit(0);
  }
  require(exit_status_of(child) == 0);
  write_and_read(*globals.node);
}

void restart_beside_a_worker() {
  node_in_a_global();
  Options again = keyspace_options("state");
  again.listen = globals.node->address();
  const pid_t worker = fork();
  if (worker == 0) {
    for (;;) pause();
  }
  globals.node.reset();
  const auto node = NodeHost::start(std::move(again));
  kill(worker, SIGKILL);
  require(node.status());
}

void taken_port_beside_forks() {
  node_in_a_global();
  std::jthread forks([](const std::stop_token& token) {
    await([&token] {
      const pid_t child = fork();
      if (child == 0) _exit(0);
      return exit_status_of(child) != 0 || token.stop_requested();
    });
  });
  Options other = keyspace_options("other");
  other.listen = globals.node->address();
  require(NodeHost::start(std::move(other)).status().code() == StatusCode::kUnavailable);
}

/// The worker prints the node's address, and lives until its input ends.
void crash_beside_a_worker() {
  node_in_a_global();
  if (fork() == 0) {
    std::printf("%s\n", globals.node->address().c_str());
    std::fflush(stdout);
    await_end_of_input();
  }
  _exit(0);
}

void start_at_address() {
  Options options = keyspace_options("state");
  options.listen = std::getenv("ADDRESS");
  write_and_read(*start(std::move(options)));
}

void start_repeatedly() {
  const ptrdiff_t descriptors = count_entries("/proc/self/fd");
  for (int round = 0; round < 3; ++round) {
    {
      const auto node = start(secure_options(1));
      write_and_read(*node);
      require(!NodeHost::start(secure_options(1)));
      require(KeyLock::acquire(Keyspace(*node), "lock").status());
      require(start(engine_options("state", "keys"))->take_snapshot(kGroup).status());
    }
    require(count_entries("/proc/self/fd") == descriptors);
    // The kernel lists a thread for a moment after it was joined.
    await([] { return count_entries("/proc/self/task") == 1; });
  }
}

void closed_standard_descriptors() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) close(fd);
  node_in_a_global();
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    require(fcntl(fd, F_GETFD) != -1);
    require(write(fd, "text", 4) == -1 && errno == EBADF);
    require(openat(fd, "etc", O_PATH) == -1);
  }
}

template <class Call>
void require_exception(Call call) {
  try {
    (void)call();
  } catch (const std::out_of_range&) {
    return;
  }
  require(false);
}

void exceptions() {
  node_in_a_global();
  NodeHost& node = *globals.node;
  Keyspace keys(node);
  const auto fail = [](auto&&) -> Status { throw std::out_of_range("of the caller"); };
  const auto look = [](const StateMachine&) -> int { throw std::out_of_range("of the caller"); };
  const auto write = [](OptimisticTransaction& txn) {
    txn.put("unsent", "value");
    return Status::ok();
  };
  require(node.create_group(GroupId(7), {NodeId(1)}));
  require_exception([&] { return node.read<StateMachine>(GroupId(7), Consistency::kLocal, look); });
  require_exception([&] { return run_transaction(keys, fail); });
  require_exception([&] { return run_transaction(keys, write, fail, {}); });
  require(!keys.get("unsent")->has_value());
  require(KeyValueStore(node, GroupId(7)).put("key", "value").status());
}

void lose_the_disk(Listener* listener) {
  const auto node = start(keyspace_options("state"), listener);
  std::filesystem::rename("state", "gone");
  for (Keyspace keys(*node);;) (void)keys.put("key", "value");
}

void removal() {
  const auto first = start(engine_options("state-1", ""));
  Options options = engine_options("state-2", "");
  options.id = NodeId(2);
  options.join = {first->address()};
  const auto second = start(std::move(options));
  await([&] { return first->remove_node(NodeId(2)).is_ok(); });
  await([&] { return second->wait_ready().code() == StatusCode::kCancelled; });
}

}  // namespace
}  // namespace hosts

int main(int argc, char** argv) {
  using namespace hosts;
  static Listener deaf;
  const std::map<std::string, void (*)()> modes = {
      {"node_in_a_global", node_in_a_global},
      {"node_before_main", node_before_main},
      {"scan_during_exit", scan_during_exit},
      {"exit_with_running_nodes", exit_with_running_nodes},
      {"exit_in_a_callback", exit_in_a_callback},
      {"change_directory", change_directory},
      {"signals", signals},
      {"child_exits", child_exits},
      {"child_starts_a_node", child_starts_a_node},
      {"restart_beside_a_worker", restart_beside_a_worker},
      {"crash_beside_a_worker", crash_beside_a_worker},
      {"start_at_address", start_at_address},
      {"taken_port_beside_forks", taken_port_beside_forks},
      {"start_repeatedly", start_repeatedly},
      {"closed_standard_descriptors", closed_standard_descriptors},
      {"exceptions", exceptions},
      {"lost_disk", [] { lose_the_disk(nullptr); }},
      {"lost_disk_with_listener", [] { lose_the_disk(&deaf); }},
      {"removal", removal},
  };
  require(argc == 2);
  modes.at(argv[1])();
}
