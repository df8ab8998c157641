#include "etcd/port/gateway.h"

#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <utility>

#include "base/lifetime.h"
#include "base/limits.h"
#include "env/peer.h"
#include "etcd/api/cluster.pb.h"
#include "etcd/api/rpc.pb.h"
#include "etcd/port/drain_rule.h"
#include "etcd/port/gateway_request.h"
#include "etcd/port/json_converter.h"
#include "etcd/port/json_mapping.h"

namespace multiraft::etcd {
namespace {

using grpc::Code;
using Outcome = grpc::ServedCall::Outcome;

constexpr int64_t kGatewayIdleNs = 600 * env::kSecond;
/// From the first byte of a request to its last.
constexpr int64_t kGatewayRequestNs = 60 * env::kSecond;
/// Closing with unread data would reset the connection, and the last answer might be lost.
constexpr int64_t kGatewayLingerNs = 2 * env::kSecond;
/// The time for writing one piece of a large response and producing the next.
constexpr int64_t kGatewayPieceNs = 120 * env::kSecond;
constexpr size_t kGatewayReadBytes = 8 * limits::kKiB;
/// Output up to this size is a part of grpc::kConnectionBytes.
constexpr size_t kGatewayOutputBytes = 16 * limits::kKiB;
/// Room for the headers of a response and the framing of one chunk.
constexpr size_t kGatewayFramingBytes = 256;
constexpr std::string_view kJsonType = "application/json";
constexpr std::string_view kPlainTextType = "text/plain; charset=utf-8";
constexpr std::string_view kNeedsHttp2Text =
    "gRPC needs HTTP/2, but this connection uses HTTP/1.1: with TLS, let the client or proxy offer "
    "only h2 in ALPN; without TLS, use HTTP/2 with prior knowledge";

/// Of a conversion that has failed. `code`: if the input is at fault.
Outcome outcome_of(const Status& status, Code code) {
  return {status.code() == StatusCode::kUnavailable ? Code::kUnavailable : code, status.message()};
}

std::string with_prefix(const std::string& message) {
  std::string bytes;
  grpc::append_prefix(message.size(), bytes);
  return bytes + message;
}

bool has_parameter(std::string_view target, const std::string& name_and_value) {
  const std::string query = std::string(target) + "&";
  return query.find("?" + name_and_value + "&") != std::string::npos ||
         query.find("&" + name_and_value + "&") != std::string::npos;
}

/// Answers one request at a time. It reads all the while, to see when the client has gone.
class GatewayConnection final : public grpc::Connection,
                                public std::enable_shared_from_this<GatewayConnection> {
 public:
  GatewayConnection(const grpc::CallContext& context, grpc::Service& probed,
                    env::Executor& json_thread, const http::HostNames& hosts,
                    std::unique_ptr<env::Stream> stream)
      : context_(context),
        probe_context_{context.executor, context.clock, probed, context.scheduler, context.account},
        hosts_(hosts),
        converter_(context.executor, json_thread, context.account.memory()),
        output_memory_(context.account.memory()),
        socket_(std::move(stream)) {}

  void start(std::string_view first, Task on_closed) override {
    const auto self = shared_from_this();
    on_closed_ = std::move(on_closed);
    input_ = first;
    advance();
  }

  void close(std::string_view text) override {
    if (std::exchange(is_closed_, true)) return;
    const auto self = shared_from_this();
    if (call_ && !text.empty() && written_.empty()) {
      request_->keeps_alive = false;
      fail({Code::kUnavailable, std::string(text)});
      const std::string_view bytes = output_;
      socket_->write({&bytes, 1}, [](const Status&) {});
    }
    socket_->close();
    set_timer(0);
    converter_.abandon();
    end_call();
    if (on_closed_) std::exchange(on_closed_, nullptr)();
  }

  void drain() override {
    if (is_closed_ || std::exchange(is_draining_, true)) return;
    if (phase_ == Phase::kIdle && input_.empty()) return close({});
    end_if_open_ended();
  }

 private:
  enum class Phase : uint8_t { kIdle, kReading, kAnswering, kAnswered, kLingering };
  using OnAnswer = Callback<void(const Outcome&, std::string message)>;

  // -- Reading.

  void advance() {
    if (phase_ == Phase::kAnswered && output_.empty() && written_.empty()) end_request();
    if (phase_ == Phase::kLingering) input_.clear();
    if (phase_ == Phase::kIdle && !input_.empty()) {
      phase_ = Phase::kReading;
      request_.emplace(context_.account.memory(), context_.service.request_bounds().json_bytes,
                       hosts_, env::peer_of(*socket_).is_tls);
      set_timer(kGatewayRequestNs);
    }
    if (phase_ == Phase::kReading) read_request();
    write();
    if (is_closed_ || is_reading_ || input_.size() > limits::kHttpHeaderBytesMax) return;
    is_reading_ = true;
    socket_->read_some(buffer_, if_alive(weak_from_this(), [this](const Result<size_t>& size) {
                         if (!size || *size == 0) return close({});
                         input_.append(buffer_.data(), *size);
                         in_turn([this] {
                           is_reading_ = false;
                           advance();
                         });
                       }));
  }

  /// Runs `work` when the store has its turn on the worker.
  template <class Work>
  void in_turn(Work work) {
    context_.scheduler.run(context_.account, admission::Size::kSmall,
                           if_alive(weak_from_this(), [this, work](const Status&) {
                             if (!is_closed_) work();
                           }));
  }

  void read_request() {
    const GatewayRequest::State state = request_->read(input_);
    if (state == GatewayRequest::State::kBody && std::exchange(request_->expects_continue, false)) {
      output_ += "HTTP/1.1 100 Continue\r\n\r\n";
    }
    if (state == GatewayRequest::State::kHead || state == GatewayRequest::State::kBody) return;
    phase_ = Phase::kAnswering;
    set_timer(0);
    if (state == GatewayRequest::State::kComplete) return dispatch();
    const uint16_t status = request_->refusal_status;
    const Code code = status == 400                    ? Code::kInvalidArgument
                      : status == 403 || status == 421 ? Code::kPermissionDenied
                      : status == 503                  ? Code::kUnavailable
                                                       : Code::kResourceExhausted;
    respond(status, json_error(code, request_->refusal_text));
  }

  bool keeps_alive() const { return request_->keeps_alive && !is_draining_; }

  void end_request() {
    phase_ = keeps_alive() ? Phase::kIdle : Phase::kLingering;
    request_.reset();
    route_.reset();
    pieces_.reset();
    piece_memory_.reset();
    has_stream_head_ = false;
    if (phase_ == Phase::kLingering) socket_->shutdown_write();
    set_timer(phase_ == Phase::kIdle ? kGatewayIdleNs : kGatewayLingerNs);
  }

  /// Closes the connection after `ns`; 0: never.
  void set_timer(int64_t ns) {
    if (timer_ != 0) context_.executor.cancel(std::exchange(timer_, 0));
    if (ns == 0) return;
    timer_ = context_.executor.run_at(context_.clock.now() + ns, [this] { close({}); });
  }

  // -- Requests.

  void dispatch() {
    const std::string path = request_->target.substr(0, request_->target.find('?'));
    const bool is_probe =
        path == "/version" || path == "/health" || path == "/livez" || path == "/readyz";
    const Result<JsonRoute> route = JsonRoute::find(path);
    if (!route && !is_probe) {
      if (request_->has_grpc_type) return fail({Code::kNotFound, std::string(kNeedsHttp2Text)});
      const bool is_known = route.status().code() == StatusCode::kUnsupported;
      return fail({is_known ? Code::kUnimplemented : Code::kNotFound, route.status().message()});
    }
    if (is_probe ? !http::is_safe(request_->method) : request_->method != http::Method::kPost) {
      return respond(405, json_error(Code::kUnimplemented, "Method Not Allowed"),
                     is_probe ? "Allow: GET, HEAD\r\n" : "Allow: POST\r\n");
    }
    if (path == "/version") return report_version();
    if (path == "/health") return check_alarms();
    // A member that waits for the others is alive, and restarting it would not help.
    if (path == "/livez" && !probe_context_.service.is_serving()) {
      return respond(200, "ok\n", {}, kPlainTextType);
    }
    if (is_probe) return report_read(/*is_serializable=*/path == "/livez");
    converter_.parse(*route, request_->body(),
                     [this, found = *route](const Result<std::string>& requests) {
                       requests ? call_route(found, *requests)
                                : fail(outcome_of(requests.status(), Code::kInvalidArgument));
                       attend_soon();
                     });
  }

  void call_route(JsonRoute route, std::string_view requests) {
    route_ = route;
    begin_call(context_, route.grpc_method(), requests,
               [this](const Outcome& outcome, std::string message) {
                 if (outcome.code != Code::kOk) return fail(outcome);
                 is_stream() || pieces_ ? end_stream() : send_answer(std::move(message));
               });
  }

  void send_answer(std::string message) {
    converter_.print(*route_, std::move(message), [this](Result<std::string> json) {
      if (json && json->size() > 2 * kGatewayOutputBytes &&
          !MemoryCharge(context_.account.memory()).resize(json->size())) {
        json =
            Status(StatusCode::kUnavailable,
                   "this port has too little memory left for the response in JSON: read in pages");
      }
      if (!json) {
        // Later messages of a stream must not follow a lost one.
        fail(outcome_of(json.status(), Code::kInternal));
        end_call();
      } else if (is_stream()) {
        send_line(200, R"({"result":)" + *json + "}");
      } else {
        respond(200, *json);
      }
      attend_soon();
    });
  }

  void send_piece() {
    if (!pieces_) {
      // As JSON, a piece grows by a third, or up to sixfold if its keys and values are tiny. Such
      // items fill only the first part of a piece.
      const grpc::PiecePlan& plan = *call_->piece_plan();
      piece_memory_ =
          MemoryCharge::take(context_.account.memory(), 3 * plan.piece_bytes_max + limits::kMiB);
      if (!piece_memory_) {
        fail({Code::kUnavailable, admission::no_memory().message()});
        return end_call();
      }
      pieces_ = std::make_shared<JsonPieces>(route_->answer_type(), plan.message_bytes);
    }
    set_timer(kGatewayPieceNs);
    converter_.print_piece(pieces_, call_->take_message(), piece_memory_,
                           [this](const Result<std::string>& json) {
                             if (json) {
                               send_chunk(200, *json, "");
                             } else {
                               fail(outcome_of(json.status(), Code::kInternal));
                               end_call();
                             }
                             attend_soon();
                           });
  }

  void report_version() {
    begin_call(probe_context_, "/etcdserverpb.Maintenance/Status", with_prefix({}),
               [this](const Outcome& outcome, const std::string& message) {
                 etcdserverpb::StatusResponse status;
                 if (outcome.code != Code::kOk) return fail(outcome);
                 if (!status.ParseFromString(message)) return fail({Code::kInternal, "no status"});
                 const std::string& version = status.version();
                 respond(200, R"({"etcdserver":)" + json_string(version) + R"(,"etcdcluster":)" +
                                  json_string(version.substr(0, version.rfind('.')) + ".0") + "}");
               });
  }

  void set_probe_metadata(bool is_serializable) {
    request_->metadata = {{"grpc-timeout", "5S"}};
    if (!is_serializable) request_->metadata.emplace_back("hasleader", "true");
  }

  void check_alarms() {
    set_probe_metadata(has_parameter(request_->target, "serializable=true"));
    begin_call(probe_context_, "/etcdserverpb.Maintenance/Alarm", with_prefix({}),
               [this](const Outcome&, const std::string& message) {
                 // If this call has failed, the read will tell why.
                 etcdserverpb::AlarmResponse alarms;
                 if (!alarms.ParseFromString(message)) alarms.Clear();
                 for (const auto& alarm : alarms.alarms()) {
                   const std::string& name = etcdserverpb::AlarmType_Name(alarm.alarm());
                   if (!has_parameter(request_->target, "exclude=" + name)) {
                     return report_health("ALARM " + name);
                   }
                 }
                 check_read();
               });
  }

  void check_read() {
    begin_read(has_parameter(request_->target, "serializable=true"), [this](const Outcome& outcome,
                                                                            const std::string&) {
      report_health(outcome.code == Code::kOk             ? ""
                    : outcome.text.ends_with("no leader") ? "RAFT NO LEADER"
                                                          : "RANGE ERROR:" + outcome.text);
    });
  }

  void report_read(bool is_serializable) {
    set_probe_metadata(is_serializable);
    begin_read(is_serializable, [this](const Outcome& outcome, const std::string&) {
      const bool is_ok = outcome.code == Code::kOk;
      respond(is_ok ? 200 : 503, is_ok ? "ok\n" : "[-]read failed: " + outcome.text + "\n", {},
              kPlainTextType);
    });
  }

  void begin_read(bool is_serializable, OnAnswer on_answer) {
    etcdserverpb::RangeRequest read;
    read.set_key("health");
    read.set_count_only(true);
    read.set_serializable(is_serializable);
    begin_call(probe_context_, "/etcdserverpb.KV/Range", with_prefix(read.SerializeAsString()),
               std::move(on_answer));
  }

  void report_health(const std::string& fault) {
    respond(fault.empty() ? 200 : 503, std::string(R"({"health":)") +
                                           (fault.empty() ? R"("true")" : R"("false")") +
                                           R"(,"reason":)" + json_string(fault) + "}");
  }

  // -- The call.

  bool is_stream() const { return route_ && route_->has_answer_stream(); }

  void begin_call(const grpc::CallContext& context, std::string_view method,
                  std::string_view requests, OnAnswer on_answer) {
    on_answer_ = std::move(on_answer);
    call_ = std::make_shared<grpc::ServedCall>(context, [this] { attend_soon(); });
    call_->set_method(method);
    for (const auto& [name, value] : request_->metadata) call_->add_metadata(name, value);
    call_->open();
    call_->receive(requests);
    call_->receive_half_close();
    if (is_draining_) end_if_open_ended();
  }

  void end_if_open_ended() {
    if (call_ && is_open_ended(call_->method())) call_->finish(Code::kUnavailable, kDrainRule.text);
  }

  void attend_soon() {
    if (std::exchange(is_attend_due_, true)) return;
    context_.executor.defer(if_alive(weak_from_this(), [this] {
      in_turn([this] {
        is_attend_due_ = false;
        attend();
      });
    }));
  }

  void attend() {
    if (call_) call_->deliver();
    if (is_closed_) return;
    if (call_ && call_->is_truncated()) call_->drop_output();
    const bool has_parts = is_stream() || (call_ && call_->piece_plan());
    while (has_parts && call_ && call_->unsent_bytes() > 0 && written_.empty() &&
           output_.size() < kGatewayOutputBytes && !converter_.is_busy()) {
      is_stream() ? send_answer(call_->take_message()) : send_piece();
    }
    if (call_ && call_->outcome() && !converter_.is_busy() &&
        (!has_parts || call_->unsent_bytes() == 0)) {
      const Outcome outcome = *call_->outcome();
      std::string message = call_->unsent_bytes() > 0 ? call_->take_message() : "";
      end_call();
      if (is_closed_) return;
      std::exchange(on_answer_, nullptr)(outcome, std::move(message));
    }
    advance();
  }

  void end_call() {
    if (call_) std::exchange(call_, nullptr)->release();
  }

  // -- Writing.

  void append_head(uint16_t status, std::string_view fields, std::string_view type = kJsonType) {
    output_.append("HTTP/1.1 ").append(std::to_string(status)).append(" ");
    output_.append(http::reason_phrase(status)).append("\r\n");
    output_.append("Content-Type: ").append(type).append("\r\n");
    output_.append(fields).append(keeps_alive() ? "\r\n" : "Connection: close\r\n\r\n");
  }

  void respond(uint16_t status, const std::string& body, const std::string& fields = {},
               std::string_view type = kJsonType) {
    append_head(status, fields + "Content-Length: " + std::to_string(body.size()) + "\r\n", type);
    if (request_->method != http::Method::kHead) output_.append(body);
    phase_ = Phase::kAnswered;
  }

  void fail(const Outcome& outcome) {
    if (pieces_ && has_stream_head_) {
      // The status was sent already, so only an incomplete body can tell the client of the failure.
      request_->keeps_alive = false;
      phase_ = Phase::kAnswered;
      return;
    }
    const uint16_t status = http_status_of(outcome.code);
    if (!is_stream()) return respond(status, json_error(outcome.code, outcome.text));
    send_line(status, json_stream_error(outcome.code, outcome.text));
    end_stream();
  }

  void begin_stream(uint16_t status) {
    if (std::exchange(has_stream_head_, true)) return;
    append_head(status, request_->is_http11 ? "Transfer-Encoding: chunked\r\n" : "");
  }

  /// In one chunk, because some clients take each chunk for a message.
  void send_line(uint16_t status, const std::string& line) { send_chunk(status, line, "\n"); }

  void send_chunk(uint16_t status, const std::string& text, std::string_view end) {
    output_.reserve(output_.size() + text.size() + kGatewayFramingBytes);
    begin_stream(status);
    if (request_->is_http11) {
      std::array<char, 16> size{};
      output_.append(size.begin(),
                     std::to_chars(size.begin(), size.end(), text.size() + end.size(), 16).ptr);
      output_.append("\r\n");
    }
    output_.append(text).append(end).append(request_->is_http11 ? "\r\n" : "");
  }

  void end_stream() {
    begin_stream(200);
    if (request_->is_http11) output_.append("0\r\n\r\n");
    phase_ = Phase::kAnswered;
  }

  void write() {
    if (is_closed_ || !written_.empty() || output_.empty()) return;
    // A lost connection is the one way left to say that the outcome is unknown.
    if (!pieces_ && output_.size() > 2 * kGatewayOutputBytes &&
        !output_memory_.resize(output_.size())) {
      return close({});
    }
    written_.swap(output_);
    const std::string_view bytes = written_;
    socket_->write({&bytes, 1}, if_alive(weak_from_this(), [this](const Status& status) {
                     if (!status) return close({});
                     std::string().swap(written_);
                     output_memory_.shrink_to(0);
                     in_turn([this] { attend(); });
                   }));
  }

  const grpc::CallContext context_;
  const grpc::CallContext probe_context_;
  const http::HostNames& hosts_;
  Task on_closed_;
  Phase phase_ = Phase::kIdle;
  env::TimerId timer_ = 0;

  std::array<char, kGatewayReadBytes> buffer_{};
  std::string input_;
  std::optional<GatewayRequest> request_;
  std::optional<JsonRoute> route_;
  std::shared_ptr<grpc::ServedCall> call_;
  OnAnswer on_answer_;
  JsonConverter converter_;
  std::shared_ptr<JsonPieces> pieces_;  ///< Set while a response is sent in pieces.
  admission::Charge piece_memory_;      ///< For one piece and its JSON.

  std::string output_;
  std::string written_;  ///< Not empty while a write is under way.
  MemoryCharge output_memory_;
  const std::unique_ptr<env::Stream> socket_;

  bool is_reading_ = false;
  bool is_attend_due_ = false;
  bool has_stream_head_ = false;
  bool is_draining_ = false;
  bool is_closed_ = false;
};

}  // namespace

std::string gateway_refusal(std::string_view reason) {
  const std::string body = json_error(Code::kUnauthenticated, reason);
  return "HTTP/1.1 401 Unauthorized\r\nContent-Type: " + std::string(kJsonType) +
         "\r\nContent-Length: " + std::to_string(body.size()) + "\r\nConnection: close\r\n\r\n" +
         body;
}

std::shared_ptr<grpc::Connection> make_gateway_connection(const grpc::CallContext& context,
                                                          grpc::Service& probed,
                                                          env::Executor& json_thread,
                                                          const http::HostNames& hosts,
                                                          std::unique_ptr<env::Stream> stream) {
  return std::make_shared<GatewayConnection>(context, probed, json_thread, hosts,
                                             std::move(stream));
}

}  // namespace multiraft::etcd
