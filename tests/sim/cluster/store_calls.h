#pragma once
// Carries the calls of simulated clients to the store on a node, in place of its port.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "grpc/call.h"
#include "machines.h"

namespace multiraft::sim {

/// The client's end of a call. Its callbacks run on the clients' thread, and not after cancel().
class StoreCall final : public grpc::Call, public std::enable_shared_from_this<StoreCall> {
 public:
  using OnMessage = std::function<void(const std::string&)>;
  using OnEnd = std::function<void(grpc::Code, const std::string& text)>;

  StoreCall(env::Executor& client, std::string method, OnMessage on_message, OnEnd on_end);

  // -- The client.
  void write(std::string message);
  void half_close();
  /// While it does not read, the store has no window.
  void set_client_reading(bool reads);
  void cancel();

  // -- The node.
  void connect(SimNode& node, GroupId group);
  /// The store goes. Its handler learns of the end at once.
  void disconnect();

  // -- grpc::Call.
  std::string_view method() const override { return method_; }
  std::string_view metadata(std::string_view /*name*/) const override { return {}; }
  std::optional<env::MonotonicTime> deadline() const override { return std::nullopt; }
  bool has_ended() const override { return ended_; }
  void send(std::string message) override;
  void begin_pieces(const grpc::PiecePlan& plan) override { message_bytes_ = plan.message_bytes; }
  bool has_window() const override { return client_reads_ && !ended_; }
  void finish(grpc::Code code, std::string_view text) override;
  void set_reading(bool is_reading) override;

  bool is_done() const { return ended_ && !handler_; }

 private:
  void deliver_soon();
  void deliver();

  env::Executor& client_;
  env::Executor* worker_ = nullptr;  ///< Null while no node is connected.
  const std::string method_;
  const OnMessage on_message_;
  const OnEnd on_end_;
  std::shared_ptr<grpc::CallHandler> handler_;
  std::vector<std::string> input_;
  size_t message_bytes_ = 0;  ///< The size of a message that arrives in pieces.
  std::string pieces_;
  bool half_close_due_ = false;
  bool window_due_ = false;
  bool client_reads_ = true;
  bool store_reads_ = true;
  bool cancelled_ = false;
  bool ended_ = false;
};

class StoreCalls {
 public:
  StoreCalls(Machines& machines, const Settings& settings);
  ~StoreCalls();

  /// Calls any running node. One without a replica says that it is unavailable.
  std::shared_ptr<StoreCall> open(std::string method, StoreCall::OnMessage on_message,
                                  StoreCall::OnEnd on_end);
  std::shared_ptr<StoreCall> open_at(uint64_t node, std::string method,
                                     StoreCall::OnMessage on_message, StoreCall::OnEnd on_end);
  /// One request and one answer. `done` gets kDeadlineExceeded if the node is silent for too long.
  void ask(std::string method, std::string request,
           std::function<void(grpc::Code, const std::string& answer_or_error)> done);
  void later(int64_t ns, std::function<void()> what);

 private:
  void disconnect(uint64_t node);

  Machines& machines_;
  const int64_t patience_ns_;
  Prng random_;
  env::SimExecutor executor_;
  std::map<uint64_t, std::vector<std::shared_ptr<StoreCall>>> calls_;  ///< By node.
};

}  // namespace multiraft::sim
