// Backups of groups, and the way back.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/change_body.h"
#include "api/problem.h"
#include "backup/stream_format.h"
#include "base/coverage.h"
#include "base/span.h"
#include "http/body_stream.h"
#include "kv/command.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/operation_text.h"
#include "rest/snapshot_cuts.h"
#include "rest/stream_relay.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

/// The body of GET .../backup. At most one piece waits for the client; how many clients there are
/// at a time is the service's to limit. `Source` is a service::GroupBackup or a CutBackup.
template <class Source>
class BackupStream final : public http::BodyStream {
 public:
  BackupStream(const backup::StreamHeader& header, std::unique_ptr<Source> backup)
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
  const std::unique_ptr<Source> backup_;
  backup::StreamWriter writer_;
  std::string text_;  ///< Not handed out yet.
};

template <class Source>
void stream_backup(http::Exchange& exchange, const backup::StreamHeader& header,
                   std::unique_ptr<Source> source) {
  http::Response& response = exchange.response;
  response.content_type = "application/octet-stream";
  response.add_header("Multiraft-Index", header.index.value);
  response.headers.append("Cache-Control: no-store, no-transform\r\n");
  response.stream = std::make_unique<BackupStream<Source>>(header, std::move(source));
  exchange.finish();
}

/// Returns what is wrong, or nothing.
std::string take_backup_snapshot(const Call& call, service::KeptView& view) {
  std::optional<keyspace::SnapshotId> id;
  std::string wrong = take_snapshot_parameter(call.query, id);
  if (!wrong.empty() || !id) return wrong;
  if (view.number != 0 || view.skips_locks) {
    return "\"snapshot\" cannot be combined with \"view\" or \"locked\"";
  }
  view.snapshot = id->number;
  const auto range = call.context.service.ranges().get(call.path.group);
  const bool is_outside = range && !span_of(*id).covers(span_of(*range));
  return is_outside ? "the snapshot does not contain all keys of this range" : "";
}

/// True if this node keeps the cuts of the view, and the caller may use them. Otherwise the service
/// deals with the request.
bool is_keeper(const Call& call, const service::KeptView& view) {
  return view.node == call.context.service.node() &&
         !service::authorize(call.caller, auth::Role::kBackup);
}

/// Returns what is wrong, or nothing.
std::string take_view(const api::Query& query, bool is_required, service::KeptView& view) {
  std::string wrong = query.take_number("view", 1, UINT64_MAX, view.number);
  if (wrong.empty()) wrong = query.take_number("keeper", 1, limits::kNodeIdMax, view.node.value);
  const bool is_wanted = is_required || view.number != 0 || view.node;
  if (!wrong.empty() || !is_wanted || (view.number != 0 && view.node)) return wrong;
  return "give both \"view\" and \"keeper\", as POST /v1/ranges/cut names them";
}

}  // namespace

Callback<void(service::Reply<service::BackupAnswer>)> then_send_backup(Call& call) {
  return [&forwarder = call.context.forwarder, exchange = std::move(call.exchange)](
             service::Reply<service::BackupAnswer> reply) mutable {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok() && reply.error().code == StatusCode::kWrongNode &&
        state_of(*exchange).forward) {
      return relay_stream(forwarder, std::move(exchange), reply.error().members);
    }
    if (!reply.is_ok()) return send_error(*exchange, reply.error(), reply.position.leader);
    auto& answer = std::get<service::BackupAnswer>(reply.result);
    stream_backup(*exchange,
                  {answer.cluster, answer.group, answer.index, answer.term, answer.store},
                  std::move(answer.backup));
  };
}

void send_backup(Call& call) {
  service::KeptView view;
  std::string wrong = take_view(call.query, /*is_required=*/false, view);
  if (const std::string* locked = call.query.find("locked")) {
    view.skips_locks = true;
    if (*locked != "skip") wrong = "\"locked\" must be skip";
  }
  if (wrong.empty()) wrong = take_backup_snapshot(call, view);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  // The exchange owns the stream that owns the backup, so it is there whenever that wakes it.
  Task wake = [stream = &*call.exchange] { stream->resume(); };
  Context& context = call.context;
  if (auto kept = is_keeper(call, view)
                      ? context.cuts.take(context.router, call.path.group, view.number)
                      : std::nullopt) {
    const backup::StreamHeader header{
        context.service.cluster(), call.path.group, kept->position.index, kept->position.term, {}};
    return stream_backup(*call.exchange, header,
                         std::make_unique<CutBackup>(context.cuts, context.router, std::move(*kept),
                                                     std::move(wake)));
  }
  call.context.admin.backup(call.caller, call.path.group, view, std::move(wake),
                            then_send_backup(call));
}

void renew_cut(Call& call) {
  service::KeptView view;
  if (std::string wrong = take_view(call.query, /*is_required=*/true, view); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  if (is_keeper(call, view) &&
      call.context.cuts.renew(call.context.router, call.path.group, view.number)) {
    return send_no_content(*call.exchange);
  }
  const service::Error error =
      service::authorize(call.caller, auth::Role::kBackup)
          .value_or(call.context.admin.view_missing(call.path.group, view.node));
  if (!forward_if_elsewhere(call.exchange, error)) send_error(*call.exchange, error);
}

void load_backup(Call& call) {
  kv::CommandView command;
  // The decoder reads log entries, and the leader appends its time to a stamped command.
  const bool is_stamped = kv::is_stamped(call.body);
  const SharedBytes timed = is_stamped ? kv::with_time(call.body, kv::WallTime(1)) : SharedBytes();
  if (!kv::is_load(call.body) ||
      kv::decode_command(is_stamped ? timed.view() : std::string_view(call.body), command) !=
          kv::ResultCode::kApplied ||
      (is_stamped && (command.stamp != kv::Stamp() || !command.load.needs_stamp()))) {
    return send_problem(
        *call.exchange,
        "the body is not a piece of a backup, as multiraftctl backup restore sends them");
  }
  SharedBytes bytes = SharedBytes::copy_of(call.body);
  if (!call.exchange->hold(bytes.size())) {
    return send_problem(*call.exchange, api::overloaded("too many bytes of requests are waiting"));
  }
  call.context.service.write(
      call.caller, call.path.group, std::move(bytes),
      [exchange =
           std::move(call.exchange)](const service::Reply<service::WriteAnswer>& reply) mutable {
        if (exchange->is_abandoned()) return;
        if (reply.is_ok() && reply.value().outcome.code == kv::ResultCode::kEnded) {
          add_position(*exchange, reply.position);
          return send_error(*exchange, {StatusCode::kConflict,
                                        "this piece is too late: its restore has ended, or a later "
                                        "run has taken over. See multiraftctl backup status"});
        }
        if (reply.is_ok()) return send_no_content(*exchange);
        if (forward_if_elsewhere(exchange, reply.error())) return;
        service::Error error = reply.error();
        // To come again would not help: the keys are in another range now.
        if (error.reason == service::kRangeMoved) {
          MR_COVERAGE("rest: a piece of a backup meets a range that has divided");
          error.code = StatusCode::kConflict;
        }
        send_error(*exchange, error, reply.position.leader);
      });
}

void recover_groups(Call& call) {
  service::RecoveryRequest request;
  std::string wrong = take_wait(call.query, request.wait_ns);
  if (wrong.empty()) wrong = api::parse_recovery_body(call.body, request);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  const auto text_of = [dry_run = request.dry_run](const service::RecoveryAnswer& answer) {
    return recovery_text(answer, dry_run);
  };
  call.context.admin.recover(call.caller, std::move(request),
                             json_if_ok(std::move(call.exchange), text_of));
}

void rebuild_registry(Call& call) {
  bool dry_run = false;
  if (std::string wrong = api::parse_rebuild_body(call.body, dry_run); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  const auto text_of = [dry_run](const auto& answer) { return rebuild_text(answer, dry_run); };
  call.context.admin.rebuild_registry(call.caller, dry_run,
                                      json_if_ok(std::move(call.exchange), text_of));
}

}  // namespace multiraft::rest
