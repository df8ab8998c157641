#include "etcd/store/piece_sender.h"

#include <utility>

#include "etcd/store/handler.h"

namespace multiraft::etcd {
namespace {

/// A pinned state keeps old versions in the engine, also those of other groups.
constexpr int64_t kPieceTimeoutNs = 60 * env::kSecond;

}  // namespace

PieceSender::PieceSender(Context& context, RowReader& reader, admission::Account account,
                         grpc::Call& call, std::shared_ptr<const PinnedResponse> pinned)
    : context_(context),
      reader_(reader),
      account_(std::move(account)),
      call_(call),
      pinned_(std::move(pinned)),
      stall_timer_(context.executor, [this] { finish(call_, etcd_api::kTimedOut); }) {
  const mvcc::LargeResponse& response = pinned_->response;
  call_.begin_pieces({response.size(), response.piece_bytes_max(), response.memory_bytes()});
  resume();
}

void PieceSender::resume() {
  if (is_encoding_ || call_.has_ended()) return;
  if (!call_.has_window()) return stall_timer_.run_by(context_.now() + kPieceTimeoutNs);
  stall_timer_.stop();
  is_encoding_ = true;
  reader_.read(
      account_, RowReader::Effort::kPiece,
      [pinned = pinned_, cursor = cursor_](const RowReader::Source&, kv::ReadTier) {
        return pinned->response.encode(*pinned->rows, cursor);
      },
      if_alive(lifetime_,
               [this](Result<mvcc::LargeResponse::Piece> piece) { send(std::move(piece)); }));
}

void PieceSender::send(Result<mvcc::LargeResponse::Piece> piece) {
  is_encoding_ = false;
  if (!piece) {
    const bool is_damaged = piece.status().code() == StatusCode::kCorruption;
    return finish(call_, is_damaged ? etcd_api::kDamaged : etcd_api::kTimedOut);
  }
  cursor_ = std::move(piece->next);
  call_.send(std::move(piece->bytes));
  cursor_.offset == pinned_->response.size() ? finish(call_, {}) : resume();
}

}  // namespace multiraft::etcd
