// Many clients watch one key of a running node. Measures how long a change takes until it has
// arrived in the sockets of all of them, and until all have read it; and how long the machine takes
// to carry the same bytes without a node. bench/watch/run starts the cluster.
//
//     bench_watch WATCH_PORT WRITE_PORT WATCHERS CHANGES
//
// The clients share the processors with the node, so they do as little as they can: they read their
// sockets in turn, without epoll.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "../common/idempotency_keys.h"

#include "env/posix/process.h"

namespace {

using Sockets = std::vector<int>;
using Clock = std::chrono::system_clock;  // The kernel dates packets by this one.

constexpr std::string_view kWatch =
    "GET /v1/groups/1/watch?key=watched HTTP/1.1\r\nHost: localhost\r\n\r\n";
constexpr std::string_view kPutHead =
    "PUT /v1/groups/1/kv/watched HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n";
constexpr std::string_view kEvent =
    "48\r\nid: 10\nevent: put\ndata: "
    "{\"key\":\"watched\",\"value\":\"value\",\"etag\":\"10\"}\n\n\r\n";

void require(bool holds, const char* what) {
  if (holds) return;
  std::perror(what);
  std::_Exit(1);
}

sockaddr_in loopback(int port) {
  return {AF_INET, htons(static_cast<uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
}

int connect_to(int port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in to = loopback(port);
  require(::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0, "connect");
  const timeval patience{30, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  const int on = 1;
  require(::setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof on) == 0, "timestamps");
  return fd;
}

void send_text(int fd, std::string_view text) {
  require(::send(fd, text.data(), text.size(), MSG_NOSIGNAL) == std::ssize(text), "send");
}

/// When the kernel received these bytes; now, if it does not say.
Clock::time_point arrival_of(const msghdr& message) {
  const cmsghdr* const stamp = CMSG_FIRSTHDR(&message);
  if (stamp == nullptr || stamp->cmsg_type != SCM_TIMESTAMPNS) return Clock::now();
  timespec at{};
  std::memcpy(&at, CMSG_DATA(stamp), sizeof at);
  return Clock::from_time_t(at.tv_sec) + std::chrono::nanoseconds(at.tv_nsec);
}

/// Returns when the text arrived. Events are far smaller than a packet, so none is divided between
/// two reads.
Clock::time_point read_until(int fd, const char* wanted) {
  char buffer[4'096];
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(timespec))];
  while (true) {
    iovec part{buffer, sizeof buffer};
    msghdr message{nullptr, 0, &part, 1, control, sizeof control, 0};
    const ssize_t n = ::recvmsg(fd, &message, 0);
    require(n > 0, wanted);
    const std::string_view got(buffer, static_cast<size_t>(n));
    if (got.find(wanted) != std::string_view::npos) return arrival_of(message);
  }
}

/// Calls `use` for every socket, on all processors.
void for_all(const Sockets& sockets, const std::function<void(int)>& use) {
  const size_t step = multiraft::env::processor_count();
  std::vector<std::jthread> threads;
  threads.reserve(step);
  for (size_t first = 0; first < step; ++first) {
    threads.emplace_back([&, first] {
      for (size_t i = first; i < sockets.size(); i += step) use(sockets[i]);
    });
  }
}

void print(const std::string& name, std::vector<Clock::duration> times) {
  using Milliseconds = std::chrono::duration<double, std::milli>;
  std::sort(times.begin(), times.end());
  std::printf("%s_p50_ms %.1f\n", name.c_str(), Milliseconds(times[times.size() / 2]).count());
  std::printf("%s_max_ms %.1f\n", name.c_str(), Milliseconds(times.back()).count());
}

/// Prints the times from the start of `change` until the last event has arrived, and is read.
void measure(const std::string& name, Sockets clients, int changes,
             const std::function<void()>& change) {
  // The last client is served last. A reader that begins there is woken once, not for each socket.
  std::reverse(clients.begin(), clients.end());
  std::vector<Clock::time_point> arrival_by_fd(static_cast<size_t>(std::ranges::max(clients)) + 1);
  std::vector<Clock::duration> arrived;
  std::vector<Clock::duration> read;
  for (int i = 0; i < changes; ++i) {
    const Clock::time_point began = Clock::now();
    change();
    for_all(clients,
            [&](int fd) { arrival_by_fd[static_cast<size_t>(fd)] = read_until(fd, "event: put"); });
    read.push_back(Clock::now() - began);
    arrived.push_back(std::ranges::max(arrival_by_fd) - began);
  }
  print(name + "_arrived", arrived);
  print(name + "_read", read);
  for (const int fd : clients) ::close(fd);
}

void measure_node(int watch_port, int write_port, size_t watchers, int changes) {
  Sockets clients(watchers);
  for (int& fd : clients) {
    fd = connect_to(watch_port);
    send_text(fd, kWatch);
    read_until(fd, "event: progress");
  }
  const int writer = connect_to(write_port);
  measure("node", clients, changes, [writer] {
    send_text(writer, std::string(kPutHead) + bench::idempotency_header_lines() + "\r\nvalue");
    read_until(writer, "HTTP/1.1 204");
  });
}

/// Sends an event to all clients for each byte that the first one sends.
[[noreturn]] void serve_bare(int listener, size_t watchers) {
  Sockets clients(watchers);
  for (int& fd : clients) {
    fd = ::accept(listener, nullptr, nullptr);
    const int on = 1;
    require(::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "accept");
  }
  for (char order = 0; ::recv(clients.front(), &order, 1, 0) > 0;) {
    for_all(clients, [](int fd) { send_text(fd, kEvent); });
  }
  std::_Exit(0);
}

void measure_limit(size_t watchers, int changes) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in own = loopback(0);
  socklen_t size = sizeof own;
  auto* const address = reinterpret_cast<sockaddr*>(&own);
  require(::bind(listener, address, size) == 0 && ::listen(listener, SOMAXCONN) == 0 &&
              ::getsockname(listener, address, &size) == 0,
          "listen");
  if (::fork() == 0) serve_bare(listener, watchers);
  Sockets clients(watchers);
  for (int& fd : clients) fd = connect_to(ntohs(own.sin_port));
  measure("limit", clients, changes, [&] { send_text(clients.front(), "!"); });
  ::wait(nullptr);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5 || std::atoi(argv[3]) < 1 || std::atoi(argv[4]) < 1) {
    std::fprintf(stderr, "usage: bench_watch WATCH_PORT WRITE_PORT WATCHERS CHANGES\n");
    return 2;
  }
  const auto watchers = static_cast<size_t>(std::atoi(argv[3]));
  const int changes = std::atoi(argv[4]);
  multiraft::env::raise_open_files_limit();
  measure_node(std::atoi(argv[1]), std::atoi(argv[2]), watchers, changes);
  measure_limit(watchers, changes);
  return 0;
}
