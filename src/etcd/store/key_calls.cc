// The service KV.

#include <utility>

#include "etcd/store/methods.h"
#include "etcd_api/validation.h"
#include "mvcc/reads.h"

namespace multiraft::etcd {
namespace {

host::ReadMode mode_of(bool is_serializable) {
  return is_serializable ? host::ReadMode::kLocal : host::ReadMode::kLinearizable;
}

/// Null if the call has failed.
template <class Request>
std::unique_ptr<Request> parse_valid(Handler& handler, std::string_view message) {
  auto request = std::make_unique<Request>();
  if (!handler.parse(message, *request)) return nullptr;
  if (const Error error = etcd_api::validate(*request)) {
    handler.fail(error);
    return nullptr;
  }
  return request;
}

class Compaction final : public UnaryHandler {
 public:
  using UnaryHandler::UnaryHandler;

 private:
  void serve(std::string_view message) override {
    auto request = std::make_unique<etcdserverpb::CompactionRequest>();
    if (!parse(message, *request)) return;
    if (!request->physical()) return write(*this, mvcc::Kind::kCompact, std::move(request));
    const int64_t revision = request->revision();
    propose(mvcc::Kind::kCompact, std::move(request), [this, revision](mvcc::Applied& applied) {
      if (applied.answer.error) return fail(applied.answer.error);
      awaited_ = revision;
      on_swept();
    });
  }

  void on_swept() override {
    if (!awaited_ || has_ended() || !store().standing().meta.swept(*awaited_)) return;
    etcdserverpb::CompactionResponse response;
    reply_with(response);
  }

  std::optional<int64_t> awaited_;
};

}  // namespace

void serve_range(Handler& handler, std::string_view message) {
  auto request = parse_valid<etcdserverpb::RangeRequest>(handler, message);
  if (!request) return;
  const host::ReadMode mode = mode_of(request->serializable());
  handler.answer(
      mode, RowReader::Effort::kSmall,
      [request = std::move(request), counts = handler.store().counts()](kv::StoreRows& rows) {
        return mvcc::read_range(rows, *request, counts.get());
      });
}

void serve_put(Handler& handler, std::string_view message) {
  if (auto request = parse_valid<etcdserverpb::PutRequest>(handler, message)) {
    write(handler, mvcc::Kind::kPut, std::move(request));
  }
}

void serve_delete_range(Handler& handler, std::string_view message) {
  if (auto request = parse_valid<etcdserverpb::DeleteRangeRequest>(handler, message)) {
    write(handler, mvcc::Kind::kDeleteRange, std::move(request));
  }
}

void serve_txn(Handler& handler, std::string_view message) {
  auto request = parse_valid<etcdserverpb::TxnRequest>(handler, message);
  if (!request) return;
  if (etcd_api::writes(*request)) return write(handler, mvcc::Kind::kTxn, std::move(request));
  const host::ReadMode mode = mode_of(etcd_api::is_serializable(*request));
  handler.answer(mode, RowReader::Effort::kSmall,
                 [request = std::move(request)](kv::StoreRows& rows) {
                   return mvcc::read_txn(rows, *request);
                 });
}

std::shared_ptr<Handler> start_compact(std::shared_ptr<Store> store,
                                       std::shared_ptr<grpc::Call> call) {
  return std::make_shared<Compaction>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
