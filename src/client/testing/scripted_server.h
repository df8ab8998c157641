#pragma once
// An HTTP server that responds as a test has scripted it, and a fixture that calls such servers on
// a simulated network.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/caller.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"

namespace multiraft::client::testing {

inline constexpr uint16_t kPort = 9090;

inline std::string answer(int status, const std::string& body = "",
                          const std::string& fields = "") {
  return "HTTP/1.1 " + std::to_string(status) + " Text\r\n" + fields +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

/// A refusal as a node sends it.
inline std::string problem(int status, const std::string& outcome = "not_applied") {
  return answer(status, R"({"code":"why","outcome":")" + outcome + "\"}",
                "Content-Type: application/problem+json\r\n");
}

inline std::string field_in(const std::string& request, const std::string& name) {
  const size_t line = request.find("\r\n" + name + ": ");
  if (line == std::string::npos) return {};
  const size_t value = line + name.size() + 4;
  return request.substr(value, request.find('\r', value) - value);
}

/// Answers the n-th request with the n-th answer, and all further ones with the last answer. In an
/// answer, $ID stands for the id of its request, and $CONNECTION for the number of its connection.
class ScriptedServer {
 public:
  /// Special answers: close the connection, or send nothing.
  static constexpr const char* kBreak = "break";
  static constexpr const char* kSilence = "silence";

  ScriptedServer(std::unique_ptr<env::Environment> env, const env::Address& address,
                 std::vector<std::string> answers)
      : env_(std::move(env)),
        executor_(env_->start_executor("server")),
        answers_(std::move(answers)) {
    executor_->run_and_wait([&] {
      auto listener = env_->network().listen(*executor_, address, [this](auto stream) {
        const size_t id = ++connections;
        streams_[id].stream = std::move(stream);
        read(id);
      });
      listener_ = std::move(*listener);
    });
  }
  ~ScriptedServer() {
    executor_->run_and_wait([this] {
      listener_.reset();
      close_all();
    });
    executor_->stop();
  }

  uint16_t port() const { return listener_->port(); }
  void close_all() { streams_.clear(); }

  std::vector<std::string> requests;
  size_t probes = 0;         ///< GET /livez and /readyz, which are not among `requests`.
  std::string probe_fields;  ///< Of the response to it.
  std::string fields;        ///< Added to every response.
  size_t connections = 0;
  int64_t delay_ns = 0;        ///< Before each answer.
  int64_t read_pause_ns = 0;   ///< After each 4 KiB of a request.
  bool heeds_timeout = false;  ///< Multiraft-Timeout limits the delay, and probes have none.
  bool is_ready = true;        ///< For /readyz.
  bool is_frozen = false;      ///< Does not even respond to probes.
  size_t probes_before_freezing = SIZE_MAX;

 private:
  struct Peer {
    std::unique_ptr<env::Stream> stream;
    std::string received;
    std::string sent;
    std::vector<char> buffer = std::vector<char>(4096);
  };

  static bool is_probe(const std::string& request) {
    return request.starts_with("GET /livez ") || request.starts_with("GET /readyz ");
  }

  static bool is_whole(const std::string& text) {
    const size_t end = text.find("\r\n\r\n");
    if (end == std::string::npos) return false;
    return text.size() >= end + 4 + std::stoul("0" + field_in(text, "Content-Length"));
  }

  void read(size_t id) {
    if (!streams_.contains(id)) return;
    Peer& peer = streams_[id];
    peer.stream->read_some(peer.buffer, [this, id](Result<size_t> n) {
      if (!n || *n == 0) {
        streams_.erase(id);
        return;
      }
      Peer& from = streams_[id];
      from.received.append(from.buffer.data(), *n);
      const env::MonotonicTime now = env_->clock().now();
      if (is_whole(from.received)) {
        executor_->run_at(now + delay_of(from.received), [this, id] { reply(id); });
      } else {
        executor_->run_at(now + read_pause_ns, [this, id] { read(id); });
      }
    });
  }

  int64_t delay_of(const std::string& request) const {
    if (!heeds_timeout) return delay_ns;
    if (is_probe(request)) return 0;
    const int64_t limit_ms = std::stoll(field_in(request, "Multiraft-Timeout"));
    return std::min(delay_ns, limit_ms * env::kMillisecond);
  }

  void reply(size_t id) {
    if (!streams_.contains(id)) return;
    Peer& peer = streams_[id];
    const std::string request = std::exchange(peer.received, {});
    if (is_probe(request)) {
      is_frozen |= ++probes > probes_before_freezing;
      peer.sent =
          answer(is_ready || request.starts_with("GET /livez ") ? 200 : 503, "", probe_fields);
    } else {
      requests.push_back(request);
      peer.sent = answers_[std::min(requests.size(), answers_.size()) - 1];
    }
    if (peer.sent == kBreak) {
      streams_.erase(id);
      return;
    }
    if (peer.sent == kSilence || is_frozen) return read(id);
    peer.sent.insert(peer.sent.find("\r\n") + 2, fields);
    fill_in(peer.sent, "$ID", field_in(request, "X-Request-Id"));
    fill_in(peer.sent, "$CONNECTION", std::to_string(id));
    const std::string_view part = peer.sent;
    peer.stream->write({&part, 1}, [this, id](const Status&) { read(id); });
  }

  static void fill_in(std::string& text, std::string_view name, const std::string& value) {
    const size_t at = text.find(name);
    if (at != std::string::npos) text.replace(at, name.size(), value);
  }

  const std::unique_ptr<env::Environment> env_;
  const std::unique_ptr<env::Executor> executor_;
  const std::vector<std::string> answers_;
  std::unique_ptr<env::Listener> listener_;
  std::map<size_t, Peer> streams_;
};

class CallerFixture : public ::testing::Test {
 protected:
  CallerFixture()
      : scheduler_(1),
        network_(scheduler_, 1),
        env_(scheduler_, std::make_unique<env::SimFileSystem>(), 1, network_.attach("client")),
        executor_(env_.start_executor("client")) {}

  ScriptedServer& serve(const std::string& host, std::vector<std::string> answers) {
    auto env = std::make_unique<env::SimEnvironment>(
        scheduler_, std::make_unique<env::SimFileSystem>(), 1, network_.attach(host));
    servers_.push_back(std::make_unique<ScriptedServer>(std::move(env), env::Address{"", kPort},
                                                        std::move(answers)));
    return *servers_.back();
  }

  void connect_to(const std::vector<std::string>& hosts, Options options = {},
                  Caller::Times times = {}) {
    for (const std::string& host : hosts) {
      options.endpoints.push_back(env::Address{host, kPort}.to_string());
    }
    caller_ = std::make_unique<Caller>(env_, *executor_, *prepare_access(env_, options), times);
  }

  Result<Response> call(Request request, BodySink sink = nullptr) {
    const env::MonotonicTime start = env_.clock().now();
    std::optional<Result<Response>> result;
    executor_->post([&] {
      caller_->call(std::move(request), std::move(sink),
                    [&](Result<Response> response) { result = std::move(response); });
    });
    EXPECT_TRUE(scheduler_.run_until([&] { return result.has_value(); }, 60 * env::kSecond));
    last_call_ms_ = (env_.clock().now() - start) / env::kMillisecond;
    return result ? std::move(*result) : Status(StatusCode::kInternal, "no callback came");
  }

  static Request put() {
    Request request;
    request.method = "PUT";
    request.target = "/v1/groups/1/kv/k";
    request.body = "v";
    return request;
  }
  static Request put_once() {
    Request request = put();
    request.fields.push_back({"idempotency-key", "once"});
    return request;
  }
  static Request get() {
    Request request;
    request.target = "/v1/groups/1/kv/k";
    return request;
  }

  env::SimScheduler scheduler_;
  env::SimNetwork network_;
  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_;
  std::vector<std::unique_ptr<ScriptedServer>> servers_;
  std::unique_ptr<Caller> caller_;
  int64_t last_call_ms_ = 0;  ///< Its simulated duration.
};

}  // namespace multiraft::client::testing
