#include "keyspace/history/pin_batches.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"
#include "base/tagged_fields.h"
#include "keyspace/peer_server.h"
#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

template <class Io, MaybeConst<BatchedCall> T>
void fields(Io& io, T& call) {
  io(call.body, call.tags);
}

namespace {

constexpr size_t kBatchedCallsMax = 4'096;
constexpr size_t kPinBatchBytesMax = limits::kMiB;
/// Commands whose time limits differ by more than this belong to different requests.
constexpr int64_t kTimeoutSpreadNsMax = 100 * env::kMillisecond;

}  // namespace

std::string encode_pin_batch(const std::vector<BatchedCall>& calls) {
  return encode_fields(keys_operation::kPinBatch, calls);
}

std::optional<std::vector<BatchedCall>> decode_pin_batch(std::string_view bytes) {
  uint8_t operation = 0;
  std::vector<BatchedCall> calls;
  const bool is_valid = decode_fields(bytes, operation, calls) &&
                        operation == keys_operation::kPinBatch && !calls.empty() &&
                        calls.size() <= kBatchedCallsMax;
  return is_valid ? std::optional(std::move(calls)) : std::nullopt;
}

void PinBatches::ask(host::PeerPatience patience, NodeId node, CallPayload request,
                     int64_t timeout_ns, Done done) {
  if (const auto found = open_.find(node); found != open_.end()) {
    const Batch& open = found->second;
    if (open.requests.size() == kBatchedCallsMax || open.bytes >= kPinBatchBytesMax ||
        open.patience.leader_wait_ms != patience.leader_wait_ms ||
        std::abs(open.timeout_ns - timeout_ns) > kTimeoutSpreadNsMax) {
      send(node, std::move(open_.extract(found).mapped()));
    }
  }
  Batch& batch = open_.try_emplace(node, Batch{patience, timeout_ns}).first->second;
  batch.bytes += request.body.size();
  batch.requests.push_back({std::string(request.body.view()), std::string(request.tags.view())});
  batch.waiting.push_back(std::move(done));
  if (std::exchange(will_send_, true)) return;
  ranges_.later(0, [this] {
    will_send_ = false;
    for (auto& [to, each] : std::exchange(open_, {})) {
      if (!ranges_.is_stopped()) send(to, std::move(each));
    }
  });
}

void PinBatches::send(NodeId node, Batch batch) {
  auto share = [waiting = std::move(batch.waiting)](const Result<CallPayload>& answer) mutable {
    std::optional<std::vector<BatchedCall>> responses;
    if (answer) responses = decode_pin_batch(answer->body.view());
    for (size_t i = 0; i < waiting.size(); ++i) {
      if (!answer) {
        waiting[i](answer.status());
      } else if (responses && responses->size() == waiting.size() &&
                 !(*responses)[i].body.empty()) {
        waiting[i](CallPayload(SharedBytes::copy_of((*responses)[i].body)));
      } else {
        waiting[i](Status(StatusCode::kUnknownOutcome, "it has not responded to a pin command"));
      }
    }
  };
  ranges_.peers.ask_within(batch.patience, node,
                           SharedBytes::copy_of(encode_pin_batch(batch.requests)), batch.timeout_ns,
                           std::move(share));
}

void serve_pin_batch(PeerServer& server, NodeId from, const CallPayload& request,
                     host::PeerPatience patience, PinBatches::Done done) {
  const std::optional<std::vector<BatchedCall>> calls = decode_pin_batch(request.body.view());
  const auto is_malformed = [](const BatchedCall& call) {
    const std::optional<TagSummary> tags = summarize_tags(call.tags);
    return !tags || tags->unknown_required != 0;
  };
  if (!calls || std::ranges::any_of(*calls, is_malformed)) {
    return done(Status(StatusCode::kInvalidArgument, "the batch of pin commands is malformed"));
  }
  struct Open {
    std::vector<BatchedCall> responses;
    size_t awaited = 0;
    PinBatches::Done done;
  };
  const auto open = std::make_shared<Open>(
      Open{std::vector<BatchedCall>(calls->size()), calls->size(), std::move(done)});
  for (size_t i = 0; i < calls->size(); ++i) {
    const BatchedCall& call = (*calls)[i];
    server.serve(from, {SharedBytes::copy_of(call.body), SharedBytes::copy_of(call.tags)}, patience,
                 [open, i](const Result<CallPayload>& response) {
                   if (response) open->responses[i].body = response->body.view();
                   if (--open->awaited > 0) return;
                   open->done(CallPayload(SharedBytes::copy_of(encode_pin_batch(open->responses))));
                 });
  }
}

}  // namespace multiraft::keyspace
