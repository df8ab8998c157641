#pragma once
// Joins the pin commands that a router sends to one node within a turn into one call
// (docs/formats/wire.md). Each command keeps its own result, and is retried alone.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_operations.h"
#include "base/call_payload.h"
#include "base/task.h"
#include "host/patience.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::keyspace {

class RangeCaller;
class PeerServer;

/// A request or a response within a batch. A response without a body stands for a failed call.
struct BatchedCall {
  static constexpr size_t kEncodedBytesMin = 8;
  std::string body;
  std::string tags;
};

inline bool is_pin_batch(std::string_view request) {
  return has_operation(request, keys_operation::kPinBatch);
}
/// For the requests and for the responses.
std::string encode_pin_batch(const std::vector<BatchedCall>& calls);
/// nullopt if it is malformed.
std::optional<std::vector<BatchedCall>> decode_pin_batch(std::string_view bytes);

class PinBatches {
 public:
  using Done = Callback<void(Result<CallPayload>)>;

  explicit PinBatches(RangeCaller& ranges) : ranges_(ranges) {}

  /// Like Peers::ask_within().
  void ask(host::PeerPatience patience, NodeId node, CallPayload request, int64_t timeout_ns,
           Done done);

 private:
  struct Batch {
    host::PeerPatience patience;
    int64_t timeout_ns = 0;
    std::vector<BatchedCall> requests{};
    std::vector<Done> waiting{};
    size_t bytes = 0;
  };

  void send(NodeId node, Batch batch);

  RangeCaller& ranges_;
  std::map<NodeId, Batch> open_;
  bool will_send_ = false;
};

void serve_pin_batch(PeerServer& server, NodeId from, const CallPayload& request,
                     host::PeerPatience patience, PinBatches::Done done);

}  // namespace multiraft::keyspace
