#pragma once
// Sends a large response in pieces, which the pool encodes as the client reads them.

#include <memory>

#include "base/lifetime.h"
#include "etcd/mvcc/large_response.h"
#include "etcd/store/row_reader.h"
#include "etcd/store/timer.h"
#include "grpc/call.h"

namespace multiraft::etcd {

/// A response with the state in which it was measured. Later writes and compactions do not change
/// that state. One thread at a time may use `rows`.
struct PinnedResponse {
  RowReader::Source source;  ///< It must outlive `rows`.
  std::unique_ptr<kv::StoreRows> rows;
  mvcc::LargeResponse response;
};

/// Used on the group's worker. It must be destroyed when the call ends or the store closes.
class PieceSender {
 public:
  /// Starts sending, or fails the call if its port lacks the memory for the pieces.
  PieceSender(Context& context, RowReader& reader, admission::Account account, grpc::Call& call,
              std::shared_ptr<const PinnedResponse> pinned);
  ~PieceSender() { stall_timer_.stop(); }

  /// Encodes the next piece if the client has taken enough of the last one.
  void resume();

 private:
  void send(Result<mvcc::LargeResponse::Piece> piece);

  Context& context_;
  RowReader& reader_;
  const admission::Account account_;
  grpc::Call& call_;
  const std::shared_ptr<const PinnedResponse> pinned_;
  mvcc::LargeResponse::Cursor cursor_;
  bool is_encoding_ = false;
  Timer stall_timer_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd
