#pragma once
// Nodes with transports on the loopback interface, for tests. Tests never sleep: they wait for
// conditions, and a deadline only ends a test that has failed.

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/mutex.h"
#include "env/env.h"
#include "transport/transport.h"
#include "wire/handshake.h"

namespace multiraft::transport {

/// State that other threads change and on which a test waits.
template <class State>
class Watched {
 public:
  template <class F>
  void change(F&& f) {
    const MutexLock lock(mutex_);
    f(state_);
    changed_.notify_all();
  }
  /// False after a long time: the test has failed.
  template <class Predicate>
  bool wait_for(Predicate&& predicate) {
    const MutexLock lock(mutex_);
    return changed_.wait_for(mutex_, std::chrono::seconds(60),
                             [&]() MR_REQUIRES(mutex_) { return predicate(state_); });
  }
  State get() {
    const MutexLock lock(mutex_);
    return state_;
  }

 private:
  Mutex mutex_;
  Condition changed_;
  State state_ MR_GUARDED_BY(mutex_){};
};

/// What one worker received.
struct Seen {
  struct Message {
    NodeId from;
    wire::GroupMessage message;
  };
  struct Asked {
    Process from;
    wire::Request request;
  };
  struct Answered {
    NodeId from;
    wire::Response response;
  };
  struct Lost {
    NodeId node;
    bool ever_connected;
  };
  std::vector<Message> messages;
  std::vector<Asked> requests;
  std::vector<Answered> responses;
  std::vector<NodeId> batch_ends;
  std::vector<Lost> disconnected;
};

class RecordingReceiver final : public Receiver {
 public:
  void on_message(NodeId from, wire::GroupMessage message) override;
  void on_request(const Process& from, wire::Request request) override;
  void on_response(NodeId from, wire::Response response) override;
  void on_batch_end(NodeId from) override;
  void on_disconnected(NodeId node, bool ever_connected) override;

  uint64_t durable_sequence() override { return durable; }

  Watched<Seen> seen;
  std::atomic<uint64_t> durable{0};
  /// Called on the worker's thread after a request was recorded.
  std::function<void(const Process&, const wire::Request&)> answer;
};

/// Collects snapshots as strings.
class RecordingSink;
class SnapshotInbox final : public SnapshotReceiver {
 public:
  struct State {
    uint32_t begun = 0;
    uint32_t discarded = 0;
    std::vector<wire::SnapshotHeader> finished;
    std::vector<std::vector<std::string>> contents;  ///< Finished snapshots, as chunks.
    /// With hold_finish: callbacks that are still to be called, on the snapshot thread.
    std::vector<std::shared_ptr<Callback<void(Status)>>> held;
  };
  void on_snapshot(NodeId from, const wire::SnapshotHeader& header,
                   Callback<void(Result<std::unique_ptr<ChunkSink>>)> done) override;

  Watched<State> state;
  Status refusal;        ///< If not ok, snapshots are refused.
  Status finish_status;  ///< The result of finish().
  bool hold_finish = false;
  uint64_t fail_at_chunk = UINT64_MAX;
};

/// Generates chunks from their number; an empty one ends the snapshot.
class GeneratedSource final : public ChunkSource {
 public:
  using Make = std::function<Result<std::string>(uint64_t number)>;
  explicit GeneratedSource(Make make) : make_(std::move(make)) {}
  Status next(size_t bytes_target, std::string& chunk) override;

 private:
  Make make_;
  uint64_t number_ = 0;
};

class WatchedEventLog final : public env::EventLog {
 public:
  bool enabled(env::Severity) const override { return true; }
  void write(env::Severity, std::string_view text,
             std::span<const env::EventField> fields) override;

  Watched<std::vector<std::string>> lines;
};

inline constexpr ClusterId kTestCluster{77};

/// One process of a node, reduced to its transport.
class TestNode {
 public:
  struct Setup {
    uint32_t workers = 1;
    ClusterId cluster = kTestCluster;
    uint16_t port = 0;
    uint64_t incarnation = 0;  ///< 0: random.
    std::function<void(TransportOptions&)> adjust = {};
  };
  TestNode(env::Environment& env, uint64_t id, Setup setup);
  TestNode(env::Environment& env, uint64_t id) : TestNode(env, id, Setup()) {}
  ~TestNode();
  void stop();

  NodeId id() const { return id_; }
  env::Address address() const { return {"127.0.0.1", transport->port()}; }
  env::Executor& executor(uint32_t worker = 0) { return *executors_[worker]; }
  env::Executor& other_executor() { return *other_executor_; }
  env::Executor& snapshot_executor() { return *snapshot_executor_; }
  Watched<Seen>& seen(uint32_t worker = 0) { return receivers_[worker]->seen; }
  RecordingReceiver& receiver(uint32_t worker = 0) { return *receivers_[worker]; }
  /// Makes both nodes know each other's addresses.
  void meet(TestNode& other);
  /// When this returns, this node knows the address of the other and accepts its connections.
  void know(TestNode& other);
  /// Runs `f` on the worker's thread and waits for it.
  void run(uint32_t worker, const std::function<void(WorkerTransport&)>& f);
  void run(const std::function<void(WorkerTransport&)>& f) { run(0, f); }
  /// Sends one message with this number. True if it was accepted.
  bool send(NodeId to, uint64_t number, uint32_t worker = 0);
  Result<wire::Response> call(const env::Address& to, wire::Request request,
                              int64_t timeout_ns = 10 * env::kSecond);
  Status send_snapshot(NodeId to, std::unique_ptr<ChunkSource> source);
  /// Lines of the event log, as "text name=value".
  std::vector<std::string> events() { return log_.lines.get(); }
  Watched<std::vector<std::string>>& watched_events() { return log_.lines; }
  Watched<std::vector<StateRollback>>& older_states() { return older_states_; }
  /// Signalled whenever the knowledge about other nodes' boots may have changed.
  Watched<int>& boots_changes() { return boots_changes_; }

  SnapshotInbox inbox;
  std::unique_ptr<Transport> transport;

 private:
  const NodeId id_;
  WatchedEventLog log_;
  const std::unique_ptr<env::Environment> env_;  ///< Includes this node's event log.
  std::vector<std::unique_ptr<env::Executor>> executors_;
  std::unique_ptr<env::Executor> snapshot_executor_;
  std::unique_ptr<env::Executor> other_executor_;
  std::vector<std::unique_ptr<RecordingReceiver>> receivers_;
  Watched<std::vector<StateRollback>> older_states_;
  Watched<int> boots_changes_;
};

/// A connection used by hand, to send what no transport would send.
class RawConnection {
 public:
  RawConnection(env::Environment& env, const env::Address& to);
  ~RawConnection();

  void write(std::string bytes);
  void shutdown_write();
  void close();
  /// Reads until the other side closes.
  std::string read_to_end();
  /// Reads exactly `bytes` bytes; fewer only at the end.
  std::string read(size_t bytes);
  /// Reads one frame of this kind and returns its payload.
  std::string read_frame(wire::FrameKind kind);
  /// Sends a hello and reads the answer.
  wire::HelloReply greet(const wire::Hello& hello);

 private:
  std::unique_ptr<env::Executor> executor_;
  std::unique_ptr<env::Stream> stream_;
  bool ended_ = false;
  bool closed_ = false;
};

/// Listens and sends the same bytes to everybody who connects.
class FakeNode {
 public:
  FakeNode(env::Environment& env, std::string answer);
  ~FakeNode();
  env::Address address() const { return {"127.0.0.1", listener_->port()}; }

 private:
  const std::string answer_;
  std::unique_ptr<env::Executor> executor_;
  std::unique_ptr<env::Listener> listener_;
  std::vector<std::unique_ptr<env::Stream>> streams_;
};
/// The answer with which a node accepts a handshake.
wire::HelloReply welcome_of(uint64_t node);

/// The hello that the node would send.
wire::Hello hello_from(uint64_t node, TestNode& to,
                       wire::ConnectionKind kind = wire::ConnectionKind::kMessages);
wire::GroupMessage numbered_message(NodeId from, NodeId to, uint64_t number);

}  // namespace multiraft::transport
