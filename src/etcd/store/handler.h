#pragma once
// The server's side of one call of a store, and the steps that most methods are made of.

#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/store/failures.h"
#include "etcd/store/piece_sender.h"
#include "etcd/store/store.h"
#include "grpc/call.h"

namespace multiraft::etcd {

void finish(grpc::Call& call, Error error);
/// True if the client has asked that its call fail when this member has no leader.
bool needs_leader(const grpc::Call& call);
/// True for the calls with which an operator examines a replica that may be wrong.
bool is_inspection(const grpc::Call& call);

/// An answer that is ready to be sent.
struct Reply {
  Error error;
  std::string message;
  mvcc::Charges charges{};
  std::shared_ptr<const PinnedResponse> large{};  ///< If set, it is sent in place of `message`.

  size_t memory_bytes() const { return large ? large->response.memory_bytes() : message.size(); }
  static Reply of(const mvcc::Answer& answer, const Signature& signature);
  using Read = absl::FunctionRef<Result<mvcc::Answer>(kv::StoreRows&, mvcc::Deferral*)>;
  /// Opens the rows and reads them. If `read` defers any list, the reply keeps the rows.
  static Result<Reply> of(Read read, const RowReader::Source& source, kv::ReadTier tier,
                          const Signature& signature);
};

/// On the group's worker. Callbacks of the store's parts may hold it.
class Handler : public grpc::CallHandler, public std::enable_shared_from_this<Handler> {
 public:
  Handler(std::shared_ptr<Store> store, std::shared_ptr<grpc::Call> call);
  ~Handler() override;

  Store& store() { return *store_; }
  bool has_ended() const { return is_released_ || call_->has_ended(); }
  void fail(Error error);
  /// Sends the last message, or the error. After a proposal, the reply must not be `large`.
  void reply(Reply reply);
  /// The same for a message with the replica's own header.
  template <class Response>
  void reply_with(Response& response) {
    store_->fill(*response.mutable_header());
    reply({{}, response.SerializeAsString()});
  }
  /// Fails the call if the message is malformed, or if there is no memory for its objects. That
  /// memory is counted until the next request, or until this object goes.
  [[nodiscard]] bool parse(std::string_view message, google::protobuf::Message& request);
  /// Counts memory until this object goes. Fails the call if the store has no more.
  [[nodiscard]] bool hold(size_t bytes);

  /// Proposes a valid request without admission, which is only right for one that undoes an
  /// admitted write of this call. `done` is also called after the end of the call.
  void propose_at_once(mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request,
                       Proposals::Done done);
  /// The same, once the store's write window has room. If the write is refused there or the call
  /// ends first, the call fails and `done` is not called.
  void propose_in_turn(mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request,
                       Proposals::Done done);
  /// As RowReader::read(), once the replica is as current as `mode` says. `done` gets the value; an
  /// error fails the call. It does not come after the end of the call.
  template <class Work, class Done>
  void read(host::ReadMode mode, RowReader::Effort effort, Work work, Done done);
  /// Replies with the mvcc::Answer that `work` returns. If `work` takes an mvcc::Deferral* after
  /// the rows, the response may have any size, and a large one is sent in pieces.
  template <class Work>
  void answer(host::ReadMode mode, RowReader::Effort effort, Work work);

  // -- For the store.
  void on_window() override;
  void on_end() final;
  void park();
  /// Lets a parked call continue, or fails it if the store is still not ready.
  void unpark();
  /// True if the call may use the state of a replica that cannot catch up.
  bool accepts_local_state() const;
  void on_cut_off();
  void on_tied();
  /// Ends the call if it waits for the replica to catch up.
  void on_weak();
  /// Called whenever the sweep of compacted versions has advanced.
  virtual void on_swept() {}

 protected:
  grpc::Call& call() { return *call_; }
  const grpc::Call& call() const { return *call_; }
  template <class Derived>
  std::shared_ptr<Derived> shared() {
    return std::static_pointer_cast<Derived>(shared_from_this());
  }
  /// Once, when the call has ended or the store closes: gives up all that belongs to the store.
  virtual void release() {}
  /// The call was parked, and may continue now.
  virtual void on_unparked() {}
  /// True if the callbacks of proposals continue with the state of this replica.
  virtual bool needs_local_result() const { return false; }
  /// True if the read may go on; otherwise the call is failed.
  bool admits(const host::ReadPermit& permit);

 private:
  void fail_read(const Status& status);
  bool charge_request(std::string_view message, const google::protobuf::Message& request);

  const std::shared_ptr<Store> store_;
  const std::shared_ptr<grpc::Call> call_;
  const Store::Handlers::iterator place_;
  const admission::Account account_;
  std::unique_ptr<PieceSender> pieces_;
  size_t held_bytes_ = 0;
  admission::Charge request_memory_;
  uint32_t permits_awaited_ = 0;
  bool is_parked_ = false;
  bool is_released_ = false;
  bool has_proposed_ = false;
};

/// For calls with one request.
class UnaryHandler : public Handler {
 public:
  using Handler::Handler;
  void on_message(std::string_view message) final;
  void on_half_close() final;

 protected:
  virtual void serve(std::string_view message) = 0;

 private:
  bool has_request_ = false;
};

template <class Work, class Done>
void Handler::read(host::ReadMode mode, RowReader::Effort effort, Work work, Done done) {
  ++permits_awaited_;
  store_->context().host.read(
      store_->group(), mode,
      [self = shared_from_this(), effort, work = std::move(work),
       done = std::move(done)](const host::ReadPermit& permit) mutable {
        --self->permits_awaited_;
        if (!self->admits(permit)) return;
        Handler* const handler = self.get();
        handler->store_->rows().read(
            handler->account_, effort, std::move(work),
            [self = std::move(self), done = std::move(done)](auto value) mutable {
              if (!value) return self->fail_read(value.status());
              if (!self->has_ended()) done(std::move(*value));
            });
      });
}

template <class Work>
void Handler::answer(host::ReadMode mode, RowReader::Effort effort, Work work) {
  read(
      mode, effort,
      [work = std::move(work), signature = store_->signature()](const RowReader::Source& source,
                                                                kv::ReadTier tier) mutable {
        const auto run = [&](kv::StoreRows& rows,
                             [[maybe_unused]] mvcc::Deferral* deferral) -> Result<mvcc::Answer> {
          if constexpr (std::is_invocable_v<Work&, kv::StoreRows&>) {
            return work(rows);
          } else {
            return work(rows, deferral);
          }
        };
        return Reply::of(run, source, tier, signature);
      },
      [this](Reply ready) { reply(std::move(ready)); });
}

}  // namespace multiraft::etcd
