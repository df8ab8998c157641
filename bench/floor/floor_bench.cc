// One of three nodes that make only the system calls which replication needs: they move as many
// bytes as real nodes and write them durably, but parse nothing and keep no keys. bench/floor/run
// starts them with open sockets. The node with two peers is the leader.
//
//   bench_floor LOG_FILE LISTENER_FD PEER_FD [PEER_FD]

#include <fcntl.h>
#include <liburing.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <string>
#include <vector>

namespace {

constexpr size_t kEntryBytes = 176;
constexpr size_t kBlockBytes = 4'096;
constexpr size_t kWriteBytesMax = size_t{1} << 20;
constexpr size_t kLogBytes = 32 * kWriteBytesMax;

void require(bool has_succeeded, const char* what) {
  if (has_succeeded) return;
  std::perror(what);
  std::exit(1);
}

void send_bytes(int socket, const std::string& bytes) {
  ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
}

/// Overwrites a prepared file in a circle, with one durable write at a time.
class Log {
 public:
  explicit Log(const char* path) : file_(::open(path, O_CREAT | O_WRONLY | O_DIRECT, 0600)) {
    require(file_ >= 0, "open the log for direct I/O");
    bytes_.fill('e');
    for (size_t at = 0; at < kLogBytes; at += bytes_.size()) {
      require(::write(file_, bytes_.data(), bytes_.size()) > 0, "prepare the log");
    }
    require(::fsync(file_) == 0, "sync the log");
    errno = -io_uring_queue_init(2, &ring_, IORING_SETUP_COOP_TASKRUN);
    require(errno == 0, "set up io_uring");
  }

  int descriptor() const { return ring_.ring_fd; }

  /// Returns the number of durable entries, and starts to write the others up to `entries`.
  uint64_t advance(uint64_t entries) {
    if (io_uring_cqe* result = nullptr; io_uring_peek_cqe(&ring_, &result) == 0) {
      errno = -result->res;
      require(result->res > 0, "write the log");
      io_uring_cqe_seen(&ring_, result);
      durable_ = submitted_;
    }
    if (durable_ < submitted_ || entries == durable_) return durable_;
    submitted_ = std::min(entries, durable_ + kWriteBytesMax / kEntryBytes);
    const size_t size = (((submitted_ - durable_) * kEntryBytes - 1) | (kBlockBytes - 1)) + 1;
    io_uring_sqe* write = io_uring_get_sqe(&ring_);
    io_uring_prep_write(write, file_, bytes_.data(), static_cast<unsigned>(size), offset_);
    write->rw_flags = RWF_DSYNC;
    require(io_uring_submit(&ring_) == 1, "submit a write");
    offset_ = (offset_ + size) % (kLogBytes - kWriteBytesMax);
    return durable_;
  }

 private:
  alignas(kBlockBytes) static inline std::array<char, kWriteBytesMax> bytes_;
  const int file_;
  io_uring ring_{};
  uint64_t offset_ = 0;
  uint64_t submitted_ = 0;
  uint64_t durable_ = 0;
};

/// The only message between nodes. The bytes of the new entries follow it.
struct Totals {
  uint64_t entries = 0;       ///< Appended by the leader, or forwarded by a follower.
  uint64_t acknowledged = 0;  ///< Entries of the other side that are committed, or durable.
  uint64_t reads = 0;
  uint64_t confirmed = 0;  ///< Reads of the other side.

  bool operator==(const Totals&) const = default;
};

struct Peer {
  int socket = -1;
  Totals received, sent, next;
  std::string input, output;

  void take(const char* bytes, size_t size) {
    input.append(bytes, size);
    for (Totals totals; input.size() >= sizeof totals; received = totals) {
      std::memcpy(&totals, input.data(), sizeof totals);
      const size_t whole = sizeof totals + (totals.entries - received.entries) * kEntryBytes;
      if (input.size() < whole) break;
      input.erase(0, whole);
    }
    next.confirmed = received.reads;
  }

  void flush() {
    if (next == sent) return;
    output.resize(sizeof next + (next.entries - sent.entries) * kEntryBytes);
    std::memcpy(output.data(), &next, sizeof next);
    send_bytes(socket, output);
    sent = next;
  }
};

/// Requests that wait for their responses, in order of arrival.
class Requests {
 public:
  struct Origin {
    int client = -1;
    Peer* follower = nullptr;
  };

  /// The padding stands for the headers of a real response.
  Requests(size_t padding_bytes, size_t body_bytes)
      : response_("HTTP/1.1 200 OK\r\nPadding: " + std::string(padding_bytes, 'p') +
                  "\r\nContent-Length: " + std::to_string(body_bytes) + "\r\n\r\n" +
                  std::string(body_bytes, 'v')) {}

  uint64_t total() const { return answered_ + waiting_.size(); }
  void add(Origin origin) { waiting_.push_back(origin); }
  void forget(int client) {
    for (Origin& origin : waiting_) {
      if (origin.client == client) origin.client = -1;
    }
  }
  void answer_through(uint64_t count) {
    for (; answered_ < count; ++answered_, waiting_.pop_front()) {
      const Origin& origin = waiting_.front();
      if (origin.follower != nullptr) ++origin.follower->next.acknowledged;
      if (origin.client >= 0) send_bytes(origin.client, response_);
    }
  }

 private:
  const std::string response_;
  std::deque<Origin> waiting_;
  uint64_t answered_ = 0;
};

class Node {
 public:
  Node(const char* log_path, int listener) : log_(log_path), listener_(listener) {
    watch(listener_);
    watch(log_.descriptor());
  }

  void add_peer(int socket) {
    peers_.emplace_back().socket = socket;
    watch(socket);
  }

  void turn() {
    std::array<epoll_event, 256> events;
    const int count = ::epoll_wait(poller_, events.data(), events.size(), -1);
    for (int i = 0; i < count; ++i) on_readable(events[static_cast<size_t>(i)].data.fd);
    Peer& first = peers_.front();
    if (is_leader()) {
      std::array durable{log_.advance(writes_.total()), first.received.acknowledged,
                         peers_.back().received.acknowledged};
      std::ranges::nth_element(durable, durable.begin() + 1);
      writes_.answer_through(durable[1]);
    } else {
      first.next.acknowledged = log_.advance(first.received.entries);
      writes_.answer_through(first.received.acknowledged);
    }
    // Two nodes are a majority, so one peer confirms the reads.
    first.next.reads = reads_.total();
    reads_.answer_through(first.received.confirmed);
    for (Peer& peer : peers_) {
      peer.next.entries = writes_.total();
      peer.flush();
    }
  }

 private:
  bool is_leader() const { return peers_.size() == 2; }

  void watch(int descriptor) const {
    epoll_event event{.events = EPOLLIN, .data = {.fd = descriptor}};
    require(::epoll_ctl(poller_, EPOLL_CTL_ADD, descriptor, &event) == 0, "watch a descriptor");
  }

  /// A request of wrk arrives in one piece.
  void on_readable(int descriptor) {
    if (descriptor == log_.descriptor()) return;
    if (descriptor == listener_) return watch(::accept(listener_, nullptr, nullptr));
    const ssize_t size = ::recv(descriptor, buffer_.data(), buffer_.size(), 0);
    const auto peer = std::ranges::find(peers_, descriptor, &Peer::socket);
    if (peer != peers_.end()) {
      if (size <= 0) std::exit(0);
      uint64_t known = peer->received.entries;
      peer->take(buffer_.data(), static_cast<size_t>(size));
      for (; is_leader() && known < peer->received.entries; ++known) writes_.add({-1, &*peer});
    } else if (size > 0) {
      (buffer_[0] == 'G' ? reads_ : writes_).add({descriptor});
    } else {
      reads_.forget(descriptor);
      writes_.forget(descriptor);
      ::close(descriptor);
    }
  }

  Log log_;
  const int listener_;
  const int poller_ = ::epoll_create1(0);
  std::vector<Peer> peers_;
  Requests reads_{320, 128};
  Requests writes_{200, 0};
  std::array<char, 65'536> buffer_{};
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) {
    std::fputs("bench_floor is started by bench/floor/run\n", stderr);
    return 2;
  }
  Node node(argv[1], std::atoi(argv[2]));
  for (int i = 3; i < argc; ++i) node.add_peer(std::atoi(argv[i]));
  for (;;) node.turn();
}
