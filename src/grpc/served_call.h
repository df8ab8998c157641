#pragma once
// A call between its transport and its handler: buffers, limits, the deadline and the order of
// callbacks. The transport puts bytes in, takes bytes out, and calls deliver() when it is woken.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admission/scheduler.h"
#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "grpc/call.h"

namespace multiraft::grpc {

/// Before each message: one byte that says whether it is compressed, and four for its size.
inline constexpr size_t kPrefixBytes = 5;
/// One read can hold dozens of compressed messages of the largest size. After unpacking this much,
/// a call or connection lets others have the worker.
inline constexpr size_t kUnpackedBytesPerTurn = size_t{256} << 10;

void append_prefix(size_t message_bytes, std::string& to);

/// What the calls of one connection use. Must outlive them until their release().
struct CallContext {
  env::Executor& executor;
  env::Clock& clock;
  Service& service;
  admission::Scheduler& scheduler;  ///< Of the executor.
  admission::Account account;       ///< For the connection, and the buffers of its calls.
};

class ServedCall final : public Call, public std::enable_shared_from_this<ServedCall> {
 public:
  struct Outcome {
    Code code = Code::kOk;
    std::string text;
  };

  /// `wake` must arrange that deliver() is called soon, but not from within.
  ServedCall(const CallContext& context, Task wake);

  // -- From the client. None of these calls the handler.
  void set_method(std::string_view method) { method_ = method; }
  /// `name` is in lower case. "grpc-timeout" sets the deadline.
  void add_metadata(std::string_view name, std::string_view value);
  /// Method and metadata are complete.
  void open();
  /// Messages with their prefixes, in any pieces.
  void receive(std::string_view bytes);
  void receive_half_close();
  /// False while messages wait for the handler, so that the client should send no more.
  bool wants_input() const { return has_ended() || is_delivering(); }

  /// Makes the callbacks that are due. Afterwards the transport looks at output and outcome.
  void deliver();
  /// What the last deliver() has decompressed.
  size_t unpacked_bytes() const { return unpacked_bytes_; }
  /// The transport is done with the call, which ends now if it has not. Must be called once.
  void release();

  // -- To the client.
  /// With prefixes.
  size_t unsent_bytes() const { return unsent_bytes_; }
  /// Appends the next `bytes` of them.
  void take_bytes(size_t bytes, std::string& to);
  /// The next message or piece, without a prefix. Not to be mixed with take_bytes().
  std::string take_message();
  /// All bytes that were taken so far.
  uint64_t taken_bytes() const { return taken_bytes_; }
  /// Ends the call and frees its unsent messages. The transport must not take any bytes afterwards.
  void drop_output();
  /// Set by finish(). It is sent after the messages.
  const std::optional<Outcome>& outcome() const { return outcome_; }
  /// Set if the output consists of the pieces of one message.
  const std::optional<PiecePlan>& piece_plan() const { return piece_plan_; }
  /// True if the call has ended after the first piece of its message, and before the last.
  bool is_truncated() const {
    return has_ended() && piece_bytes_ > 0 && piece_bytes_ < piece_plan_->message_bytes;
  }
  bool is_overdue() const { return is_overdue_; }

  // -- Call.
  std::string_view method() const override { return method_; }
  std::string_view metadata(std::string_view name) const override;
  std::optional<env::MonotonicTime> deadline() const override { return deadline_; }
  bool has_ended() const override { return outcome_.has_value(); }
  void send(std::string message) override;
  void begin_pieces(const PiecePlan& plan) override;
  bool has_window() const override;
  bool has_memory_for(size_t bytes) const override;
  std::shared_ptr<MemoryBudget> budget() const override;
  void finish(Code code, std::string_view text) override;
  void set_reading(bool is_reading) override;

 private:
  bool is_delivering() const {
    return is_reading_ && has_window() && unpacked_bytes_ < kUnpackedBytesPerTurn;
  }
  bool deliver_input(CallHandler& handler);
  void deliver_compressed(CallHandler& handler, std::string_view compressed);
  void drop_delivered_input();
  void end_handler();
  void set_deadline(std::string_view timeout);
  /// The size of the prefix before the first entry of `output_` that is unsent.
  size_t next_prefix_bytes() const { return has_taken_piece_ ? 0 : kPrefixBytes; }
  bool claim_memory(size_t more_bytes);
  void wake();

  const CallContext& context_;
  Task wake_;
  MemoryCharge memory_;
  std::shared_ptr<CallHandler> handler_;

  std::string method_;
  std::string metadata_;  ///< Lines "name:value", each after a line feed.
  std::optional<env::MonotonicTime> deadline_;
  env::TimerId timer_ = 0;

  std::string input_;
  size_t delivered_bytes_ = 0;  ///< At the start of input_.
  size_t unpacked_bytes_ = 0;

  std::vector<std::string> output_;
  size_t first_unsent_ = 0;
  size_t taken_of_first_ = 0;  ///< Counts its prefix too.
  size_t unsent_bytes_ = 0;
  uint64_t taken_bytes_ = 0;
  std::optional<Outcome> outcome_;
  std::optional<PiecePlan> piece_plan_;
  size_t piece_bytes_ = 0;  ///< The size of all pieces so far.
  bool has_taken_piece_ = false;

  bool is_open_ = false;
  bool is_woken_ = false;
  bool is_reading_ = true;
  bool is_half_close_due_ = false;
  bool is_window_owed_ = false;
  bool is_overdue_ = false;
  bool is_released_ = false;
};

}  // namespace multiraft::grpc
