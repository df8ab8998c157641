// Measures when each of many groups first accepts a write. bench/groups/run starts the nodes.
//
//     bench_first_write [PID SIGNAL] < PLAN
//
// Each line of the plan, "PORT DELAY_SECONDS GROUP...", is a connection that writes to its groups
// one after the other, and repeats each write until it succeeds. With one group per line no group
// waits for another. A group can be in several lines; its first success counts.
// All connections are established first; then the signal is sent and the delays begin.
// Prints one line of JSON. Its times are those of CLOCK_MONOTONIC, in seconds.

#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "../common/idempotency_keys.h"

namespace {

constexpr double kDeadlineSeconds = 120;
/// A write is not repeated more often than this share of the time that has passed. This bounds both
/// the error of the result and the load that refused writes put on the nodes.
constexpr double kRetryShare = 0.05;
constexpr double kRetrySecondsMin = 0.001;

double now(clockid_t clock = CLOCK_MONOTONIC) {
  timespec time{};
  clock_gettime(clock, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

void require(bool holds, const char* otherwise) {
  if (holds) return;
  std::fprintf(stderr, "bench_first_write: %s\n", otherwise);
  std::exit(1);
}

/// A blocking HTTP connection with one request at a time. It stays open until the program ends.
class Connection {
 public:
  explicit Connection(uint16_t port) : port_(port) { connect_again(); }

  /// A failure shows in await_node().
  void send_probe() const {
    static constexpr std::string_view kProbe = "HEAD /livez HTTP/1.1\r\nHost: bench\r\n\r\n";
    (void)send(fd_, kProbe.data(), kProbe.size(), MSG_NOSIGNAL);
  }

  /// Call it after send_probe(). Returns once the node itself has accepted the connection, and not
  /// only its kernel. A node that is still starting answers probes, but closes their connections.
  void await_node() {
    for (const double deadline = now() + kDeadlineSeconds;;) {
      char head[4096] = {};
      const bool answered = recv(fd_, head, sizeof head - 1, 0) > 0;
      if (answered && std::string_view(head).find("Connection: close") == std::string::npos) return;
      require(now() < deadline, "a node does not finish its start");
      close(fd_);
      usleep(5000);
      connect_again();
      send_probe();
    }
  }

  /// Waits until the node listens.
  void connect_again() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    for (const double deadline = now() + kDeadlineSeconds;; usleep(2000)) {
      fd_ = socket(AF_INET, SOCK_STREAM, 0);
      require(fd_ >= 0, "cannot create a socket; raise the limit of open files");
      if (connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) return;
      close(fd_);
      require(now() < deadline, "cannot connect to a node");
    }
  }

  int fd() const { return fd_; }

  void request(std::string_view text) const {
    require(send(fd_, text.data(), text.size(), MSG_NOSIGNAL) == std::ssize(text), "cannot send");
  }

  /// Reads once. Returns the status if that completes the answer.
  std::optional<int> receive() {
    static constexpr std::string_view kLength = "\r\nContent-Length:";
    char buffer[4096];
    const ssize_t count = recv(fd_, buffer, sizeof buffer, 0);
    require(count > 0, "a node has closed a connection");
    answer_.append(buffer, static_cast<size_t>(count));
    const size_t head = answer_.find("\r\n\r\n");
    if (head == std::string::npos) return std::nullopt;
    const size_t length = answer_.find(kLength);
    const size_t body = length < head ? std::stoul(answer_.substr(length + kLength.size())) : 0;
    if (answer_.size() < head + 4 + body) return std::nullopt;
    const int status = std::atoi(&answer_[answer_.find(' ')]);
    answer_.clear();
    return status;
  }

 private:
  uint16_t port_;
  int fd_ = -1;
  std::string answer_;
};

struct Writer {
  Connection connection;
  std::deque<std::string> groups{};  ///< The current one and those that follow.
  double delay_seconds = 0;
  double sent_at = 0;

  void write() {
    sent_at = now();
    connection.request("PUT /v1/groups/" + groups.front() +
                       "/kv/probe HTTP/1.1\r\nHost: bench\r\n" + bench::idempotency_header_lines() +
                       "Content-Length: 1\r\n\r\nv");
  }
};

class Probe {
 public:
  explicit Probe(std::istream& plan) {
    std::unordered_set<uint16_t> started;
    for (std::string line; std::getline(plan, line);) {
      std::istringstream words(line);
      uint16_t port = 0;
      words >> port;
      Writer& writer = writers_.emplace_back(Writer{Connection(port)});
      if (started.insert(port).second) {
        writer.connection.send_probe();
        writer.connection.await_node();
      }
      words >> writer.delay_seconds;
      for (std::string group; words >> group;) writer.groups.push_back(group);
      waiting_.insert(writer.groups.begin(), writer.groups.end());
      require(!writer.groups.empty(), "a line of the plan has no group");
    }
    // All at once: after a restart each answer takes a long turn of a busy worker.
    for (const Writer& writer : writers_) writer.connection.send_probe();
    for (Writer& writer : writers_) {
      writer.connection.await_node();
      epoll_event event{.events = EPOLLIN, .data = {.ptr = &writer}};
      require(epoll_ctl(epoll_, EPOLL_CTL_ADD, writer.connection.fd(), &event) == 0, "epoll fails");
    }
  }

  void run(double start) {
    const double cpu = now(CLOCK_PROCESS_CPUTIME_ID);
    std::array<epoll_event, 256> events;
    for (Writer& writer : writers_) due_.emplace(start + writer.delay_seconds, &writer);
    while (!waiting_.empty()) {
      require(now() < start + kDeadlineSeconds, "some groups accept no write");
      // Sends only a few at a time, so that answers do not wait long for their timestamps.
      for (int i = 0; i < 32 && is_write_due(); ++i)
        write_next(*due_.extract(due_.begin()).mapped());
      const int timeout_ms = due_.empty() ? 1000 : is_write_due() ? 0 : 1;
      const int count = epoll_wait(epoll_, events.data(), events.size(), timeout_ms);
      for (int i = 0; i < count; ++i) {
        on_readable(*static_cast<Writer*>(events[static_cast<size_t>(i)].data.ptr), start);
      }
    }
    std::printf(R"({"start":%.6f,"cpu_seconds":%.6f,"retries":%zu,"accepted_at":[)", start,
                now(CLOCK_PROCESS_CPUTIME_ID) - cpu, retries_);
    for (size_t i = 0; i < accepted_at_.size(); ++i) {
      std::printf("%s%.6f", i ? "," : "", accepted_at_[i]);
    }
    std::puts("]}");
  }

 private:
  bool is_write_due() const { return !due_.empty() && due_.begin()->first <= now(); }

  void write_next(Writer& writer) const {
    std::deque<std::string>& groups = writer.groups;
    while (!groups.empty() && !waiting_.contains(groups.front())) groups.pop_front();
    if (!groups.empty()) writer.write();
  }

  void on_readable(Writer& writer, double start) {
    const std::optional<int> status = writer.connection.receive();
    if (!status) return;
    if (*status != 204) {
      ++retries_;
      const double interval = std::max(kRetrySecondsMin, kRetryShare * (now() - start));
      due_.emplace(writer.sent_at + interval, &writer);
      return;
    }
    if (waiting_.erase(writer.groups.front()) > 0) accepted_at_.push_back(now());
    due_.emplace(0, &writer);
  }

  const int epoll_ = epoll_create1(0);
  std::deque<Writer> writers_;
  std::multimap<double, Writer*> due_;  ///< By the time of their next write.
  std::vector<double> accepted_at_;
  std::unordered_set<std::string> waiting_;  ///< Groups that have not accepted a write yet.
  size_t retries_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  const pid_t victim = argc == 3 ? std::atoi(argv[1]) : 0;
  require(argc == 1 || victim > 0, "usage: bench_first_write [PID SIGNAL] < PLAN");
  Probe probe(std::cin);
  const double start = now();
  if (victim > 0) require(kill(victim, std::atoi(argv[2])) == 0, "cannot send the signal");
  probe.run(start);
}
