#include "grpc/served_call.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "grpc/gzip.h"

namespace multiraft::grpc {
namespace {

/// What a call costs without its buffers: this object, its stream and its handler.
constexpr size_t kCallBytes = 1024;
/// Buffers are claimed in steps, of which every call has the first. So a call that was admitted can
/// always have a short answer.
constexpr size_t kBufferStepBytes = 2 * 1024;
constexpr admission::Cost kCallCost = 8 * admission::kRowCost;
constexpr admission::Cost kUnpackCostPerByte = 8;
constexpr size_t kCallWindowBytes = 64 * 1024;
constexpr size_t kMetadataBytesMax = 16 * 1024;
constexpr size_t kOutcomeTextBytesMax = 1024;
constexpr int64_t kTimeoutNsMax = int64_t{366} * 24 * 3'600 * env::kSecond;

/// Unavailable, because clients repeat that, and do not conclude that nothing was done.
constexpr std::string_view kNoMemoryText =
    "grpc: the calls on this port use all the memory that they may have; try again later";
constexpr std::string_view kTooLargeText =
    "grpc: the response is larger than 2 GiB: read in pages, with a limit";

int64_t nanoseconds_of_unit(char unit) {
  switch (unit) {
    case 'H':
      return 3'600 * env::kSecond;
    case 'M':
      return 60 * env::kSecond;
    case 'S':
      return env::kSecond;
    case 'm':
      return env::kMillisecond;
    case 'u':
      return env::kMicrosecond;
    case 'n':
      return 1;
    default:
      return 0;
  }
}

size_t size_in_prefix(std::string_view prefix) {
  size_t size = 0;
  for (const char byte : prefix.substr(1, 4)) size = size << 8 | static_cast<uint8_t>(byte);
  return size;
}

}  // namespace

void append_prefix(size_t message_bytes, std::string& to) {
  to.push_back('\0');
  for (int shift = 24; shift >= 0; shift -= 8) {
    to.push_back(static_cast<char>(message_bytes >> shift & 0xff));
  }
}

ServedCall::ServedCall(const CallContext& context, Task wake)
    : context_(context), wake_(std::move(wake)), memory_(context.account.memory()) {}

// -- From the client.

void ServedCall::add_metadata(std::string_view name, std::string_view value) {
  if (name == "grpc-timeout") return set_deadline(value);
  if (metadata_.size() + name.size() + value.size() > kMetadataBytesMax) {
    return finish(Code::kResourceExhausted, "grpc: the metadata are larger than 16 KiB");
  }
  metadata_.append("\n").append(name).append(":").append(value);
}

std::string_view ServedCall::metadata(std::string_view name) const {
  std::string_view rest = metadata_;
  while (!rest.empty()) {
    const std::string_view line = rest.substr(1, rest.find('\n', 1) - 1);
    if (line.starts_with(name) && line.substr(name.size()).starts_with(':')) {
      return line.substr(name.size() + 1);
    }
    rest.remove_prefix(1 + line.size());
  }
  return {};
}

void ServedCall::set_deadline(std::string_view timeout) {
  const int64_t unit_ns = timeout.size() < 2 ? 0 : nanoseconds_of_unit(timeout.back());
  uint32_t count = 0;
  const char* const end = timeout.data() + timeout.size() - (unit_ns == 0 ? 0 : 1);
  if (unit_ns == 0 || timeout.size() > 9 ||
      std::from_chars(timeout.data(), end, count).ptr != end) {
    return finish(Code::kInternal, "grpc: malformed grpc-timeout");
  }
  if (count <= kTimeoutNsMax / unit_ns) deadline_ = context_.clock.now() + count * unit_ns;
}

void ServedCall::open() {
  admission::Meter::count(kCallCost);
  is_open_ = true;
  wake();
  if (!claim_memory(0) || !deadline_) return;
  // release() cancels the timer.
  timer_ = context_.executor.run_at(*deadline_, [this] {
    timer_ = 0;
    is_overdue_ = true;
    finish(Code::kDeadlineExceeded, "context deadline exceeded");
    wake();
  });
}

void ServedCall::receive(std::string_view bytes) {
  if (!claim_memory(bytes.size())) return;
  input_.append(bytes);
  wake();
}

void ServedCall::receive_half_close() {
  is_half_close_due_ = true;
  wake();
}

// -- To the handler.

void ServedCall::deliver() {
  const std::shared_ptr<ServedCall> self = shared_from_this();
  // The transport looks at everything afterwards, so nothing in here needs to wake it.
  is_woken_ = true;
  unpacked_bytes_ = 0;
  if (is_open_ && !handler_ && !has_ended()) {
    handler_ = context_.service.start(self);
    MR_ASSERT(handler_ || has_ended());
  }
  if (const std::shared_ptr<CallHandler> handler = handler_) {
    if (has_window() && std::exchange(is_window_owed_, false)) handler->on_window();
    while (is_delivering() && deliver_input(*handler)) {
    }
  }
  drop_delivered_input();
  if (has_ended()) end_handler();
  is_woken_ = false;
  if (unpacked_bytes_ >= kUnpackedBytesPerTurn) wake();
}

/// False if there is nothing more for now.
bool ServedCall::deliver_input(CallHandler& handler) {
  const std::string_view rest = std::string_view(input_).substr(delivered_bytes_);
  if (rest.size() >= kPrefixBytes) {
    const size_t size = size_in_prefix(rest);
    const std::string_view encoding = rest[0] == 0 ? "" : metadata("grpc-encoding");
    const bool is_compressed = rest[0] == 1;
    const size_t bytes_max = context_.service.request_bounds().message_bytes;
    if (rest[0] != 0 && !is_compressed) {
      finish(Code::kInternal, "grpc: the first byte of a message is neither 0 nor 1");
    } else if (is_compressed && (encoding.empty() || encoding == "identity")) {
      finish(Code::kInternal, "grpc: compressed flag set with identity or empty encoding");
    } else if (is_compressed && encoding != "gzip") {
      finish(Code::kUnimplemented, "grpc: the only supported grpc-encoding is gzip");
    } else if (size > bytes_max) {
      finish(Code::kResourceExhausted, "grpc: received message larger than max (" +
                                           std::to_string(size) + " vs. " +
                                           std::to_string(bytes_max) + ")");
    } else if (rest.size() >= kPrefixBytes + size) {
      delivered_bytes_ += kPrefixBytes + size;
      const std::string_view message = rest.substr(kPrefixBytes, size);
      is_compressed ? deliver_compressed(handler, message) : handler.on_message(message);
      return true;
    }
  }
  if (has_ended() || !std::exchange(is_half_close_due_, false)) return false;
  rest.empty() ? handler.on_half_close() : finish(Code::kInternal, "grpc: a message is truncated");
  return false;
}

void ServedCall::deliver_compressed(CallHandler& handler, std::string_view compressed) {
  const size_t bytes_max = context_.service.request_bounds().message_bytes;
  const std::optional<std::string> message = gunzip(compressed, bytes_max);
  // A damaged message may have been long, too.
  unpacked_bytes_ += message ? message->size() : kUnpackedBytesPerTurn;
  admission::Meter::count(kUnpackCostPerByte * (message ? message->size() : kUnpackedBytesPerTurn));
  if (!message) return finish(Code::kInternal, "grpc: failed to decompress the received message");
  if (message->size() > bytes_max) {
    return finish(Code::kResourceExhausted,
                  "grpc: received message after decompression larger than max (" +
                      std::to_string(bytes_max) + ")");
  }
  if (claim_memory(message->size())) handler.on_message(*message);
}

void ServedCall::drop_delivered_input() {
  if (has_ended()) delivered_bytes_ = input_.size();
  if (delivered_bytes_ == 0) return;
  input_.erase(0, std::exchange(delivered_bytes_, 0));
  if (input_.capacity() > 2 * input_.size() + kBufferStepBytes) input_.shrink_to_fit();
  claim_memory(0);
}

void ServedCall::end_handler() {
  if (const std::shared_ptr<CallHandler> handler = std::exchange(handler_, nullptr)) {
    handler->on_end();
  }
}

void ServedCall::drop_output() {
  finish(Code::kCancelled, {});
  std::vector<std::string>().swap(output_);
  first_unsent_ = taken_of_first_ = unsent_bytes_ = 0;
  claim_memory(0);
}

void ServedCall::release() {
  const std::shared_ptr<ServedCall> self = shared_from_this();
  is_released_ = true;
  if (timer_ != 0) context_.executor.cancel(std::exchange(timer_, 0));
  drop_output();
  // The handler may be reading a message now.
  if (delivered_bytes_ == 0) std::string().swap(input_);
  // A pending read or write can keep this call alive for seconds after its memory claim has been
  // returned, so the metadata must be freed now.
  std::string().swap(metadata_);
  memory_.shrink_to(0);
  end_handler();
}

// -- From the handler.

void ServedCall::send(std::string message) {
  if (message.size() > INT32_MAX) return finish(Code::kResourceExhausted, kTooLargeText);
  const size_t bytes = (piece_bytes_ > 0 ? 0 : kPrefixBytes) + message.size();
  if (!claim_memory(bytes)) return;
  if (piece_plan_) {
    MR_ASSERT(!message.empty());
    piece_bytes_ += message.size();
    MR_ASSERT(piece_bytes_ <= piece_plan_->message_bytes);
  }
  unsent_bytes_ += bytes;
  output_.push_back(std::move(message));
  if (!has_window()) is_window_owed_ = true;
  wake();
}

void ServedCall::begin_pieces(const PiecePlan& plan) {
  MR_ASSERT(!piece_plan_);
  MR_ASSERT(unsent_bytes_ == 0);
  if (plan.message_bytes > INT32_MAX) return finish(Code::kResourceExhausted, kTooLargeText);
  piece_plan_ = plan;
  claim_memory(0);
}

std::shared_ptr<MemoryBudget> ServedCall::budget() const {
  // The context may be gone after release().
  return is_released_ ? nullptr : context_.account.memory();
}

bool ServedCall::has_window() const { return !has_ended() && unsent_bytes_ < kCallWindowBytes; }

bool ServedCall::has_memory_for(size_t bytes) const {
  // A call always has its first step. A message that exceeds the whole share would wait in vain.
  const size_t wanted = kPrefixBytes + bytes + kBufferStepBytes;
  const std::shared_ptr<MemoryBudget>& share = context_.account.memory();
  return bytes < kBufferStepBytes / 2 || wanted > share->total() ||
         MemoryCharge(share).resize(wanted);
}

void ServedCall::finish(Code code, std::string_view text) {
  if (has_ended()) return;
  outcome_ = {code, std::string(text.substr(0, kOutcomeTextBytesMax))};
  wake();
}

void ServedCall::set_reading(bool is_reading) {
  if (!std::exchange(is_reading_, is_reading) && is_reading) wake();
}

// -- To the client.

void ServedCall::take_bytes(size_t bytes, std::string& to) {
  MR_ASSERT(bytes <= unsent_bytes_);
  taken_bytes_ += bytes;
  while (bytes > 0) {
    const std::string& message = output_[first_unsent_];
    std::string prefix;
    std::string_view part;
    if (taken_of_first_ < next_prefix_bytes()) {
      append_prefix(piece_plan_ ? piece_plan_->message_bytes : message.size(), prefix);
      part = std::string_view(prefix).substr(taken_of_first_, bytes);
    } else {
      part = std::string_view(message).substr(taken_of_first_ - next_prefix_bytes(), bytes);
    }
    to.append(part);
    bytes -= part.size();
    unsent_bytes_ -= part.size();
    taken_of_first_ += part.size();
    if (taken_of_first_ == next_prefix_bytes() + message.size()) take_message();
  }
}

std::string ServedCall::take_message() {
  MR_ASSERT(first_unsent_ < output_.size());
  std::string message = std::move(output_[first_unsent_++]);
  unsent_bytes_ -= next_prefix_bytes() + message.size() - std::exchange(taken_of_first_, 0);
  has_taken_piece_ = piece_plan_.has_value();
  if (2 * first_unsent_ >= output_.size()) {
    output_.erase(output_.begin(), output_.begin() + static_cast<ptrdiff_t>(first_unsent_));
    first_unsent_ = 0;
  }
  claim_memory(0);
  if (is_window_owed_ && has_window()) wake();
  return message;
}

/// Claims what the buffers hold, and `more_bytes`. False if the call has ended, by this or before.
bool ServedCall::claim_memory(size_t more_bytes) {
  size_t output = taken_of_first_ + unsent_bytes_ + (has_ended() ? 0 : more_bytes);
  if (piece_plan_ && !has_ended()) {
    // The next piece is encoded while the client takes the end of the last one.
    const size_t pieces =
        std::min(piece_plan_->message_bytes, 2 * piece_plan_->piece_bytes_max + kCallWindowBytes);
    output = std::max(output, kPrefixBytes + pieces) + piece_plan_->handler_bytes;
  }
  const size_t buffers = method_.size() + metadata_.size() + input_.size() + output;
  const size_t bytes = kCallBytes + (buffers / kBufferStepBytes + 1) * kBufferStepBytes;
  if (has_ended()) {
    memory_.shrink_to(bytes);
  } else if (!memory_.resize(bytes)) {
    finish(Code::kUnavailable, kNoMemoryText);
  }
  return !has_ended();
}

void ServedCall::wake() {
  if (!is_released_ && !std::exchange(is_woken_, true)) wake_();
}

}  // namespace multiraft::grpc
