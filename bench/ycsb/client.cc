// One load generator for multiraft, PostgreSQL and etcd, so that all of them get the same keys,
// values and concurrency. bench/common/ycsb.py drives it.
//
//     bench_ycsb multiraft|postgres|etcd CONNECTIONS PORT...
//
// It runs one job for each line of its input, and then prints a line of JSON. The connections stay
// open between jobs, so that the caller can measure the servers' CPU time without their set-up.
// A job consists of words of the form NAME=NUMBER; see Job.
//
// If BENCH_CA_FILE names a certificate authority, the connections use TLS. BENCH_TOKEN is the token
// of a user of multiraft or etcd, and BENCH_HEADERS has further header lines for multiraft.

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cinttypes>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <map>
#include <random>
#include <sstream>
#include <vector>

#include "protocol.h"
#include "stream.h"

namespace multiraft::bench {
namespace {

using Clock = std::chrono::steady_clock;
using Kind = Operation::Kind;

constexpr auto kPauseAfterFailure = std::chrono::milliseconds(50);
constexpr auto kStallLimit = std::chrono::minutes(2);
constexpr size_t kValuePoolBytes = 8 << 20;
constexpr uint64_t kKeysReadTogether = 10;

[[noreturn]] void give_up(const std::string& reason) {
  std::cerr << "bench_ycsb: " << reason << "\n";
  std::exit(1);
}

struct Job {
  explicit Job(const std::string& line) {
    const std::map<std::string, uint64_t*> fields = {
        {"records", &records},   {"value_bytes", &value_bytes},
        {"binary", &binary},     {"accounts", &accounts},
        {"runs", &runs},         {"capacity", &capacity},
        {"load", &load},         {"milliseconds", &milliseconds},
        {"zipfian", &zipfian},   {"update", &update},
        {"insert", &insert},     {"scan", &scan},
        {"transfer", &transfer}, {"scan_rows_max", &scan_rows_max},
        {"many", &many}};
    std::istringstream words(line);
    for (std::string name; std::getline(words >> std::ws, name, '=');) {
      if (!fields.contains(name) || !(words >> *fields.at(name))) give_up("invalid job: " + line);
    }
    const bool is_valid = (load > 0 || records > 1) && value_bytes < kValuePoolBytes &&
                          scan_rows_max > 0 && (runs == 0 || capacity >= runs) &&
                          (many == 0 || records >= kKeysReadTogether);
    if (!is_valid) give_up("invalid job: " + line);
  }

  uint64_t records = 0;  ///< The records with lower numbers exist.
  uint64_t value_bytes = 0;
  uint64_t binary = 0;    ///< 1: values are incompressible bytes instead of letters.
  uint64_t accounts = 0;  ///< 1: the records are accounts.
  /// 0: the keys of consecutive records are scattered. Otherwise they form so many ascending runs,
  /// which meet when there are `capacity` records.
  uint64_t runs = 0;
  uint64_t capacity = 0;

  uint64_t load = 0;  ///< Inserts so many further records, and retries each until it succeeds.

  uint64_t milliseconds = 0;  ///< Without `load`: the duration of a mix of operations.
  uint64_t zipfian = 0;       ///< 1: YCSB's skewed choice of records instead of a uniform one.
  /// Percentages of the operations. The rest are reads.
  uint64_t update = 0, insert = 0, scan = 0, transfer = 0, many = 0;
  uint64_t scan_rows_max = 100;
};

class Workload {
 public:
  Workload() : bytes_(kValuePoolBytes, '\0'), letters_(kValuePoolBytes, '\0') {
    for (size_t i = 0; i < kValuePoolBytes; ++i) {
      const uint64_t number = random_();
      bytes_[i] = static_cast<char>(number);
      letters_[i] = static_cast<char>('a' + (number >> 8) % 26);
    }
  }

  Operation load(const Job& job, uint64_t record) {
    return {.kind = Kind::kInsert, .key = key_at(job, position(job, record)), .value = value(job)};
  }

  Operation draw(const Job& job) {
    const uint64_t record = draw_record(job);
    const uint64_t at = position(job, record);
    Operation operation{.key = key_at(job, at), .value = value(job)};
    const uint64_t percentile = random_() % 100;
    if (percentile < job.update) {
      operation.kind = Kind::kUpdate;
    } else if (percentile < job.update + job.insert) {
      operation.kind = Kind::kInsert;
      operation.key =
          key_at(job, position(job, random_() % job.records)) + "-" + std::to_string(random_());
    } else if (percentile < job.update + job.insert + job.scan) {
      operation.kind = Kind::kScan;
      operation.rows = 1 + random_() % job.scan_rows_max;
      const uint64_t gap = UINT64_MAX / job.records;
      const uint64_t gaps = std::min(operation.rows + 4, (UINT64_MAX - at) / gap);
      operation.other_key = key_at(job, gaps < operation.rows + 4 ? UINT64_MAX : at + gaps * gap);
    } else if (percentile < job.update + job.insert + job.scan + job.transfer) {
      operation.kind = Kind::kTransfer;
      const uint64_t other = (record + 1 + random_() % (job.records - 1)) % job.records;
      operation.other_key = key_at(job, position(job, other));
    } else if (percentile < job.update + job.insert + job.scan + job.transfer + job.many) {
      operation.kind = Kind::kReadMany;
      while (operation.keys.size() < kKeysReadTogether) {
        std::string key = key_at(job, position(job, draw_record(job)));
        if (std::ranges::count(operation.keys, key) == 0) operation.keys.push_back(std::move(key));
      }
    }
    return operation;
  }

 private:
  /// Multiples of the golden ratio are spread almost evenly, however many of them there are.
  static uint64_t position(const Job& job, uint64_t record) {
    if (job.runs == 0) return record * 0x9E37'79B9'7F4A'7C15;
    return record % job.runs * (UINT64_MAX / job.runs) +
           record / job.runs * (UINT64_MAX / (job.capacity + job.runs));
  }

  static std::string key_at(const Job& job, uint64_t position) {
    std::array<char, 17> digits;
    std::snprintf(digits.data(), digits.size(), "%016" PRIx64, position);
    return std::string(job.accounts ? kAccountPrefix : "record-") + digits.data();
  }

  uint64_t draw_record(const Job& job) {
    if (!job.zipfian) return random_() % job.records;
    // The inverse of the integral of x^-0.99, which approximates the discrete distribution.
    constexpr double kExponent = 1 - 0.99;
    const double total = std::pow(static_cast<double>(job.records + 1), kExponent) - 1;
    const double share = std::uniform_real_distribution<double>(0, total)(random_);
    return std::min(static_cast<uint64_t>(std::pow(1 + share, 1 / kExponent)), job.records) - 1;
  }

  std::string_view value(const Job& job) {
    if (job.accounts) return "0";
    const std::string_view pool = job.binary ? bytes_ : letters_;
    return pool.substr(random_() % (pool.size() - job.value_bytes), job.value_bytes);
  }

  std::mt19937_64 random_{std::random_device()()};
  std::string bytes_;
  std::string letters_;
};

class Client {
 public:
  Client(std::unique_ptr<Protocol> (*make_protocol)(), size_t connections,
         const std::vector<uint16_t>& ports)
      : connections_(connections) {
    for (size_t i = 0; i < connections; ++i) {
      Connection& connection = connections_[i];
      connection.protocol = make_protocol();
      const uint16_t port = ports[i % ports.size()];
      if (!connection.stream.connect(port, connection.protocol->handshake())) {
        give_up("cannot connect to port " + std::to_string(port) + "; see the server's log");
      }
      epoll_event event{.events = EPOLLIN, .data = {.ptr = &connection}};
      ::epoll_ctl(poller_, EPOLL_CTL_ADD, connection.stream.descriptor(), &event);
    }
  }

  void run(const Job& job) {
    latencies_.clear();
    loaded_ = failed_ = 0;
    last_error_.clear();
    began_ = last_success_ = Clock::now();
    for (Connection& connection : connections_) begin_next(job, connection);
    while (busy_ > 0) {
      std::array<epoll_event, 64> events;
      const int ready = ::epoll_wait(poller_, events.data(), events.size(), 10);
      for (int i = 0; i < ready; ++i) {
        receive(job, *static_cast<Connection*>(events[static_cast<size_t>(i)].data.ptr));
      }
      const Clock::time_point now = Clock::now();
      for (; !paused_.empty() && paused_.front()->since + kPauseAfterFailure < now;
           paused_.pop_front()) {
        --busy_;
        job.load > 0 ? begin(*paused_.front()) : begin_next(job, *paused_.front());
      }
      if (now > last_success_ + kStallLimit) give_up("no request succeeds: " + last_error_);
    }
    print_result();
  }

 private:
  struct Connection {
    Stream stream;
    std::unique_ptr<Protocol> protocol;
    Operation operation;
    Clock::time_point since;  ///< When the operation, or the pause after its failure, began.
  };

  void begin_next(const Job& job, Connection& connection) {
    if (job.load > 0) {
      if (loaded_ == job.load) return;
      connection.operation = workload_.load(job, job.records + loaded_++);
    } else {
      if (Clock::now() >= began_ + std::chrono::milliseconds(job.milliseconds)) return;
      connection.operation = workload_.draw(job);
    }
    begin(connection);
  }

  void begin(Connection& connection) {
    ++busy_;
    connection.since = Clock::now();
    connection.protocol->begin(connection.operation);
    send(connection);
  }

  static void send(Connection& connection) {
    std::string& output = connection.protocol->output;
    if (!connection.stream.send(output)) give_up("a server has closed its connection; see its log");
    output.clear();
  }

  void receive(const Job& job, Connection& connection) {
    Protocol& protocol = *connection.protocol;
    if (!connection.stream.receive(buffer_, protocol.input)) {
      give_up("a server has closed its connection; see its log. " + protocol.error);
    }
    const Protocol::Progress progress = protocol.receive();
    send(connection);
    if (progress == Protocol::Progress::kFailed) {
      ++failed_;
      last_error_ = protocol.error;
      connection.since = Clock::now();
      paused_.push_back(&connection);
    } else if (progress == Protocol::Progress::kSucceeded) {
      last_success_ = Clock::now();
      latencies_.push_back(last_success_ - connection.since);
      --busy_;
      begin_next(job, connection);
    }
  }

  void print_result() {
    const std::chrono::duration<double> elapsed = Clock::now() - began_;
    std::ranges::sort(latencies_);
    const auto percentile_us = [this](size_t percent) -> int64_t {
      if (latencies_.empty()) return 0;
      return latencies_[latencies_.size() * percent / 100] / std::chrono::microseconds(1);
    };
    std::ranges::replace_if(
        last_error_, [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; }, ' ');
    std::cout << R"({"succeeded":)" << latencies_.size() << R"(,"failed":)" << failed_
              << R"(,"seconds":)" << elapsed.count() << R"(,"p50_us":)" << percentile_us(50)
              << R"(,"p99_us":)" << percentile_us(99) << R"(,"error":")" << last_error_ << "\"}"
              << std::endl;
  }

  const int poller_ = ::epoll_create1(0);
  std::vector<Connection> connections_;
  std::vector<char> buffer_ = std::vector<char>(256 << 10);
  Workload workload_;

  std::deque<Connection*> paused_;
  size_t busy_ = 0;  ///< Connections with an operation, including the paused ones.
  uint64_t loaded_ = 0;
  uint64_t failed_ = 0;
  std::string last_error_;
  std::vector<Clock::duration> latencies_;
  Clock::time_point began_;
  Clock::time_point last_success_;
};

}  // namespace
}  // namespace multiraft::bench

int main(int argc, char** argv) {
  namespace bench = multiraft::bench;
  const std::map<std::string, std::unique_ptr<bench::Protocol> (*)()> protocols = {
      {"multiraft", bench::make_multiraft_protocol},
      {"postgres", bench::make_postgres_protocol},
      {"etcd", bench::make_etcd_protocol}};
  if (argc < 4 || !protocols.contains(argv[1])) {
    bench::give_up("usage: bench_ycsb multiraft|postgres|etcd CONNECTIONS PORT... < JOBS");
  }
  std::signal(SIGPIPE, SIG_IGN);
  std::vector<uint16_t> ports;
  for (int i = 3; i < argc; ++i) ports.push_back(static_cast<uint16_t>(std::stoul(argv[i])));
  bench::Client client(protocols.at(argv[1]), std::stoul(argv[2]), ports);
  for (std::string line; std::getline(std::cin, line);) client.run(bench::Job(line));
  return 0;
}
