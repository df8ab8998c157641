#include "rest/in_turn.h"

#include <iterator>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "admission/scheduler.h"
#include "base/lifetime.h"
#include "rest/handlers.h"

namespace multiraft::rest {
namespace {

constexpr size_t kItemTextBytes = 64;

class ScheduledStream final : public http::BodyStream {
 public:
  ScheduledStream(http::Exchange& exchange, std::unique_ptr<http::BodyStream> stream)
      : exchange_(exchange),
        scheduler_(context_of(exchange).router.scheduler()),
        stream_(std::move(stream)) {}

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override {
    const bool has_pieces = !ready_.empty();
    std::ranges::move(std::exchange(ready_, {}), std::back_inserter(pieces));
    if (state_ != State::kOpen) return state_;
    if (closing) return state_ = stream_->next(bytes_max, closing, pieces);
    if (has_pieces || is_waiting_) return State::kOpen;
    if (scheduler_.try_run([&] { state_ = stream_->next(bytes_max, closing, pieces); })) {
      return state_;
    }
    is_waiting_ = true;
    // A stream has no deadline, so it takes its turn whatever the status says.
    scheduler_.enqueue(
        *state_of(exchange_).account, admission::Size::kEvents,
        if_alive(lifetime_, [this, bytes_max](const Status&) { take_turn(bytes_max); }));
    return State::kOpen;
  }

 private:
  void take_turn(size_t bytes_max) {
    is_waiting_ = false;
    if (state_ != State::kOpen || exchange_.is_abandoned()) return;
    state_ = stream_->next(bytes_max, /*closing=*/false, ready_);
    if (!ready_.empty() || state_ != State::kOpen) exchange_.resume();
  }

  http::Exchange& exchange_;
  admission::Scheduler& scheduler_;
  const std::unique_ptr<http::BodyStream> stream_;
  std::vector<http::BodyPiece> ready_;
  State state_ = State::kOpen;
  bool is_waiting_ = false;
  Lifetime lifetime_;
};

}  // namespace

ResponseSize size_of(http::Exchange& exchange, const service::ReadAnswer& answer) {
  return {answer.value && state_of(exchange).wants_json ? answer.value->size() : 0};
}

ResponseSize size_of(http::Exchange&, const service::ScanAnswer& answer) {
  ResponseSize size;
  for (const kv::KvItem& item : answer.page.items) {
    size.bytes += kItemTextBytes + item.key.size() + item.value.size();
  }
  return size;
}

ResponseSize size_of(http::Exchange&, const keyspace::RefreshAnswer& answer) {
  ResponseSize size;
  for (size_t i = 0; i < answer.rows.size(); ++i) {
    for (const kv::SelectedRow& row : answer.rows[i]) {
      size.bytes += kItemTextBytes + std::max(row.key.size(), answer.selectors[i].start.size()) +
                    row.value.size();
    }
  }
  return size;
}

ResponseSize size_of(http::Exchange&, const service::WriteAnswer& answer) {
  ResponseSize size{.is_charged = false};
  for (const kv::OperationResult& result : answer.outcome.results) {
    size.bytes += kItemTextBytes + result.value.size();
  }
  return size;
}

ResponseSize size_of(http::Exchange&, const keyspace::BatchAnswer& answer) {
  ResponseSize size{kItemTextBytes * answer.results.size()};
  for (const auto& each : answer.results) {
    if (const auto* result = std::get_if<kv::OperationResult>(&each)) {
      size.bytes += result->value.size();
    }
  }
  return size;
}

void respond_in_turn(http::ExchangePtr exchange, const ResponseSize& size,
                     Callback<void(http::ExchangePtr)> respond) {
  admission::Scheduler& scheduler = context_of(*exchange).router.scheduler();
  // Producing a very large result has already kept the worker busy, so Raft gets a turn first.
  if (size.bytes < limits::kMiB && scheduler.try_run([&] { respond(std::move(exchange)); })) return;
  admission::Account account = *state_of(*exchange).account;
  Result<admission::Charge> charge = account.charge(size.is_charged ? 0 : size.bytes);
  if (!charge) {
    fill_no_room(*exchange);
    return exchange->finish();
  }
  scheduler.enqueue(std::move(account), admission::Size::kLarge,
                    [exchange = std::move(exchange), charge = std::move(*charge),
                     respond = std::move(respond)](const Status& status) mutable {
                      if (exchange->is_abandoned()) return;
                      charge.reset();
                      // A write has been applied, so its client gets the response however late.
                      if (status || !http::is_safe(exchange->method))
                        return respond(std::move(exchange));
                      send_problem(*exchange, api::overloaded(status.message()));
                    });
}

std::unique_ptr<http::BodyStream> stream_in_turn(http::Exchange& exchange,
                                                 std::unique_ptr<http::BodyStream> stream) {
  state_of(exchange).account->lift_deadline();
  return std::make_unique<ScheduledStream>(exchange, std::move(stream));
}

}  // namespace multiraft::rest
