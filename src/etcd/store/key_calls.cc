// The service KV.

#include <algorithm>
#include <utility>

#include "etcd/api/validation.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

host::ReadMode mode_of(const Store& store, const etcdserverpb::RangeRequest& request) {
  return request.serializable() ? store.mode_to_read(request.revision())
                                : host::ReadMode::kLinearizable;
}

host::ReadMode mode_of(const Store& store, const etcdserverpb::TxnRequest& request) {
  if (!etcd_api::is_serializable(request)) return host::ReadMode::kLinearizable;
  int64_t revision = 0;
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      revision = std::max(revision, operation.request_range().revision());
    }
  }
  return store.mode_to_read(revision);
}

/// Null if the call has failed.
template <class Request>
std::unique_ptr<Request> parse_valid(Handler& handler, std::string_view message) {
  auto request = std::make_unique<Request>();
  if (!handler.parse(message, *request)) return nullptr;
  if (const Error error = etcd_api::validate(*request, handler.store().limits())) {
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
    propose_in_turn(mvcc::Kind::kCompact, std::move(request),
                    [this, revision](mvcc::Applied& applied) {
                      if (applied.answer.error) return fail(applied.answer.error);
                      // A physical compaction responds only when this replica has swept the
                      // obsolete rows.
                      awaited_ = revision;
                      on_swept();
                    });
  }

  void on_swept() override {
    if (!awaited_ || has_ended() || !store().status().meta.swept(*awaited_)) return;
    etcdserverpb::CompactionResponse response;
    reply_with(response);
  }

  std::optional<int64_t> awaited_;
};

}  // namespace

void serve_range(Handler& handler, std::string_view message) {
  auto request = parse_valid<etcdserverpb::RangeRequest>(handler, message);
  if (!request) return;
  const host::ReadMode mode = mode_of(handler.store(), *request);
  const RowReader::Effort effort =
      request->range_end().empty() ? RowReader::Effort::kOneKey : RowReader::Effort::kSomeKeys;
  handler.answer(
      mode, effort,
      [request = std::move(request), counts = handler.store().counts(),
       memory = handler.store().answer_memory()](kv::StoreRows& rows, mvcc::Deferral* deferral) {
        return mvcc::read_range(rows, *request, counts.get(), memory, deferral);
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
  // Neither branch writes, so the transaction needs no log entry. Its compares and ranges all read
  // the same state, which makes it atomic.
  const host::ReadMode mode = mode_of(handler.store(), *request);
  handler.answer(mode, RowReader::Effort::kSomeKeys,
                 [request = std::move(request), memory = handler.store().answer_memory()](
                     kv::StoreRows& rows, mvcc::Deferral* deferral) {
                   return mvcc::read_txn(rows, *request, memory, deferral);
                 });
}

std::shared_ptr<Handler> start_compact(std::shared_ptr<Store> store,
                                       std::shared_ptr<grpc::Call> call) {
  return std::make_shared<Compaction>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
