#include "rest/recovery_handler.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/change_body.h"
#include "api/problem.h"
#include "backup/stream_format.h"
#include "base/coverage.h"
#include "http/body_stream.h"
#include "kv/command.h"
#include "rest/change_options.h"
#include "rest/operation_text.h"
#include "rest/request_state.h"
#include "rest/stream_relay.h"

namespace multiraft::rest {
namespace {

/// The body of GET .../backup. At most one piece waits for the client; how many clients there are
/// at a time is the service's to limit.
class BackupStream final : public http::BodyStream {
 public:
  BackupStream(const backup::StreamHeader& header, std::unique_ptr<service::GroupBackup> backup)
      : backup_(std::move(backup)) {
    writer_.header(header, text_);
  }

  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override {
    // What is cut off has no end, by which the client notices.
    if (closing) return State::kBroken;
    State state = State::kOpen;
    while (state == State::kOpen && text_.size() < bytes_max) {
      std::string piece;
      const service::GroupBackup::State read = backup_->next(piece);
      if (read == service::GroupBackup::State::kWaiting) break;
      if (read == service::GroupBackup::State::kPiece) writer_.piece(piece, text_);
      if (read == service::GroupBackup::State::kEnd) writer_.end(text_);
      if (read == service::GroupBackup::State::kEnd) state = State::kEnd;
      if (read == service::GroupBackup::State::kFailed) return State::kBroken;
    }
    if (!text_.empty()) pieces.push_back({SharedBytes::copy_of(text_), nullptr});
    text_.clear();
    return state;
  }

 private:
  const std::unique_ptr<service::GroupBackup> backup_;
  backup::StreamWriter writer_;
  std::string text_;  ///< Not handed out yet.
};

}  // namespace

void RecoveryHandler::fail(http::Exchange& exchange, const service::Error& error,
                           NodeId leader) const {
  fail_(exchange, error, leader);
  exchange.finish();
}

void RecoveryHandler::backup(Call& call) {
  service::KeptView view;
  std::string wrong = call.query.take_number("view", 1, UINT64_MAX, view.number);
  if (wrong.empty())
    wrong = call.query.take_number("keeper", 1, limits::kNodeIdMax, view.node.value);
  if (wrong.empty() && (view.number == 0) != !view.node)
    wrong = "give both \"view\" and \"keeper\", as POST /v1/ranges/cut names them";
  if (!wrong.empty()) {
    fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
    return call.exchange->finish();
  }
  // The exchange owns the stream that owns the backup, so it is there whenever that wakes it.
  Task wake = [stream = &*call.exchange] { stream->resume(); };
  admin_.backup(
      call.caller, call.path.group, view, std::move(wake),
      [this, group = call.path.group,
       exchange = std::move(call.exchange)](service::Reply<service::BackupAnswer> reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok() && reply.error().code == StatusCode::kWrongNode &&
            state_of(*exchange).forward) {
          return relay_stream(forwarder_, std::move(exchange), reply.error().members);
        }
        if (!reply.is_ok()) return fail(*exchange, reply.error(), reply.position.leader);
        auto& answer = std::get<service::BackupAnswer>(reply.result);
        http::Response& response = exchange->response;
        response.content_type = "application/octet-stream";
        response.add_header("Multiraft-Index", answer.index.value);
        response.headers.append("Cache-Control: no-store\r\n");
        response.stream = std::make_unique<BackupStream>(
            backup::StreamHeader{answer.cluster, group, answer.index, answer.term, answer.store},
            std::move(answer.backup));
        exchange->finish();
      });
}

void RecoveryHandler::load(Call& call) {
  kv::CommandView command;
  if (!kv::is_load(call.body) ||
      kv::decode_command(call.body, command) != kv::ResultCode::kApplied) {
    fill_problem(*call.exchange,
                 api::bad_request("the body is no piece of a backup, as multiraftctl "
                                  "backup restore sends them"));
    return call.exchange->finish();
  }
  SharedBytes bytes = SharedBytes::copy_of(call.body);
  if (!call.exchange->hold(bytes.size())) {
    fill_problem(*call.exchange, api::overloaded("too many bytes of requests wait"));
    return call.exchange->finish();
  }
  service_.write(call.caller, call.path.group, std::move(bytes),
                 [this, exchange = std::move(call.exchange)](
                     const service::Reply<service::WriteAnswer>& reply) mutable {
                   if (exchange->is_abandoned()) return;
                   if (reply.is_ok()) {
                     exchange->response.status = 204;
                     return exchange->finish();
                   }
                   if (forward_if_elsewhere(exchange, reply.error())) return;
                   service::Error error = reply.error();
                   // To come again would not help: the keys are in another range now.
                   if (error.reason == service::kRangeMoved) {
                     MR_COVERAGE("rest: a piece of a backup meets a range that has divided");
                     error.code = StatusCode::kConflict;
                   }
                   fail(*exchange, error, reply.position.leader);
                 });
}

void RecoveryHandler::recover(Call& call) {
  service::RecoveryRequest request;
  std::string wrong = take_wait(call.query, request.wait_ns);
  if (wrong.empty()) wrong = api::parse_recovery_body(call.body, request);
  if (!wrong.empty()) {
    fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
    return call.exchange->finish();
  }
  const bool dry_run = request.dry_run;
  admin_.recover(call.caller, std::move(request),
                 [this, dry_run, exchange = std::move(call.exchange)](
                     const service::Reply<service::RecoveryAnswer>& reply) mutable {
                   if (exchange->is_abandoned()) return;
                   if (!reply.is_ok()) return fail(*exchange, reply.error(), {});
                   fill_text(*exchange, kJsonType, recovery_text(reply.value(), dry_run));
                   exchange->finish();
                 });
}

void RecoveryHandler::rebuild_registry(Call& call) {
  bool dry_run = false;
  if (std::string wrong = api::parse_rebuild_body(call.body, dry_run); !wrong.empty()) {
    fill_problem(*call.exchange, api::bad_request(std::move(wrong)));
    return call.exchange->finish();
  }
  admin_.rebuild_registry(call.caller, dry_run,
                          [this, dry_run, exchange = std::move(call.exchange)](
                              const service::Reply<service::RebuildAnswer>& reply) mutable {
                            if (exchange->is_abandoned()) return;
                            if (!reply.is_ok()) return fail(*exchange, reply.error(), {});
                            fill_text(*exchange, kJsonType, rebuild_text(reply.value(), dry_run));
                            exchange->finish();
                          });
}

}  // namespace multiraft::rest
