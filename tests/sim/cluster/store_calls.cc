#include "store_calls.h"

#include <utility>

#include "etcd/api/errors.h"
#include "etcd/store/stores.h"

namespace multiraft::sim {

StoreCall::StoreCall(env::Executor& client, std::string method, OnMessage on_message, OnEnd on_end)
    : client_(client),
      method_(std::move(method)),
      on_message_(std::move(on_message)),
      on_end_(std::move(on_end)) {}

void StoreCall::write(std::string message) {
  input_.push_back(std::move(message));
  deliver_soon();
}

void StoreCall::half_close() {
  half_close_due_ = true;
  deliver_soon();
}

void StoreCall::set_client_reading(bool reads) {
  window_due_ = reads && (window_due_ || !client_reads_);
  client_reads_ = reads;
  deliver_soon();
}

void StoreCall::cancel() {
  cancelled_ = true;
  finish(grpc::Code::kCancelled, "");
}

void StoreCall::connect(SimNode& node, GroupId group) {
  worker_ = &node.host().executor(node.host().worker_of(group));
  worker_->post([self = shared_from_this(), &node, group] {
    if (self->ended_) return;
    grpc::Service* const service = node.stores().service_of(group);
    if (service == nullptr) return self->finish(grpc::Code::kUnavailable, etcd_api::kNoLeader.text);
    self->handler_ = service->start(self);
    self->deliver();
  });
}

void StoreCall::disconnect() {
  worker_ = nullptr;
  finish(grpc::Code::kUnavailable, etcd_api::kStopped.text);
  deliver();
}

void StoreCall::send(std::string message) {
  if (message_bytes_ > 0) {
    if (pieces_.append(message).size() < message_bytes_) return;
    message.swap(pieces_);
  }
  if (ended_) return;
  client_.post([self = shared_from_this(), message = std::move(message)] {
    if (!self->cancelled_) self->on_message_(message);
  });
}

void StoreCall::finish(grpc::Code code, std::string_view text) {
  if (std::exchange(ended_, true)) return;
  client_.post([self = shared_from_this(), code, text = std::string(text)] {
    if (!self->cancelled_) self->on_end_(code, text);
  });
  deliver_soon();
}

void StoreCall::set_reading(bool is_reading) {
  store_reads_ = is_reading;
  if (is_reading) deliver_soon();
}

void StoreCall::deliver_soon() {
  if (worker_ != nullptr) worker_->post([self = shared_from_this()] { self->deliver(); });
}

void StoreCall::deliver() {
  const std::shared_ptr<grpc::CallHandler> handler = handler_;
  if (!handler) return;
  if (has_window() && std::exchange(window_due_, false)) handler->on_window();
  while (store_reads_ && has_window() && !input_.empty()) {
    const std::string message = std::move(input_.front());
    input_.erase(input_.begin());
    handler->on_message(message);
  }
  if (store_reads_ && has_window() && std::exchange(half_close_due_, false)) {
    handler->on_half_close();
  }
  if (!ended_) return;
  handler_.reset();
  handler->on_end();
}

StoreCalls::StoreCalls(Machines& machines, const Settings& settings)
    : machines_(machines),
      patience_ns_(2 * settings.request_timeout_ns()),
      random_(settings.seed ^ 0xe7cd01),
      executor_(machines.scheduler(), "clients of the store", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {
  machines_.on_store_end([this](uint64_t node) { disconnect(node); });
}

StoreCalls::~StoreCalls() {
  machines_.on_store_end(nullptr);
  for (const uint64_t node : machines_.ids()) disconnect(node);
  executor_.halt();
}

void StoreCalls::disconnect(uint64_t node) {
  for (const auto& call : std::exchange(calls_[node], {})) call->disconnect();
}

std::shared_ptr<StoreCall> StoreCalls::open(std::string method, StoreCall::OnMessage on_message,
                                            StoreCall::OnEnd on_end) {
  const std::vector<uint64_t> serving = machines_.serving();
  const uint64_t node =
      serving.empty() ? machines_.ids().front() : serving[random_.below(serving.size())];
  return open_at(node, std::move(method), std::move(on_message), std::move(on_end));
}

std::shared_ptr<StoreCall> StoreCalls::open_at(uint64_t node, std::string method,
                                               StoreCall::OnMessage on_message,
                                               StoreCall::OnEnd on_end) {
  auto call = std::make_shared<StoreCall>(executor_, std::move(method), std::move(on_message),
                                          std::move(on_end));
  if (!machines_.node(node).serves()) {
    call->finish(grpc::Code::kUnavailable, etcd_api::kNoLeader.text);
    return call;
  }
  std::erase_if(calls_[node], [](const auto& other) { return other->is_done(); });
  calls_[node].push_back(call);
  call->connect(machines_.node(node), kStoreGroup);
  return call;
}

void StoreCalls::ask(std::string method, std::string request,
                     std::function<void(grpc::Code, const std::string&)> done) {
  struct Exchange {
    std::function<void(grpc::Code, const std::string&)> done;
    std::string answer;
    void end(grpc::Code code, const std::string& text) {
      if (done) std::exchange(done, nullptr)(code, code == grpc::Code::kOk ? answer : text);
    }
  };
  const auto exchange = std::make_shared<Exchange>(Exchange{std::move(done), ""});
  const auto call = open(
      std::move(method), [exchange](const std::string& answer) { exchange->answer = answer; },
      [exchange](grpc::Code code, const std::string& text) { exchange->end(code, text); });
  call->write(std::move(request));
  call->half_close();
  later(patience_ns_, [call, exchange] {
    call->cancel();
    exchange->end(grpc::Code::kDeadlineExceeded, "no answer");
  });
}

void StoreCalls::later(int64_t ns, std::function<void()> what) {
  executor_.schedule(machines_.now() + ns, std::move(what));
}

}  // namespace multiraft::sim
