#include "transport/rpc/rpc_client.h"

#include <utility>

#include "wire/call_tags.h"

namespace multiraft::transport {
namespace {

constexpr size_t kResponseBufferBytes = 4 * limits::kKiB;

}  // namespace

RpcClient::RpcClient(std::shared_ptr<Context> context, env::Executor& executor,
                     wire::Request request, Done done)
    : context_(std::move(context)),
      executor_(executor),
      request_(std::move(request)),
      done_(std::move(done)),
      timer_(executor) {}

void RpcClient::start(const Callee& callee, int64_t timeout_ns) {
  whom_ = (callee.node ? "node " + to_string(callee.node) + " at " : "the node at ") +
          callee.address.to_string();
  if (!context_->cluster() && request_.kind != wire::RequestKind::kJoin) {
    finish(
        Status(StatusCode::kInvalidArgument, "a node without a cluster can only ask to join one"));
    return;
  }
  if (!batch_.fits(wire::record_bytes(request_))) {
    finish(Status(StatusCode::kTooLarge, "the request is larger than a frame"));
    return;
  }
  // The timer owns the call, so that an executor that ends before the answer frees it, too.
  timer_.set(context_->now() + timeout_ns, weak_from_this(), [self = shared_from_this()] {
    self->fail({StatusCode::kUnavailable, "no response in time"});
  });
  connector_ =
      Connector::start(context_, executor_, callee.address,
                       context_->hello(wire::ConnectionKind::kCall, 0, callee.node), timeout_ns,
                       if_alive(weak_from_this(), [this](Result<Connection> connection) {
                         if (!done_) return;
                         if (!connection) return finish(connection.status());
                         ask(std::move(*connection));
                       }));
}

void RpcClient::ask(Connection connection) {
  stream_ = std::move(connection.stream);
  const Status fits = wire::fit_request_tags(request_.tags, connection.reply.cluster_version_max);
  if (!fits) return finish(fits);
  batch_.add(request_);
  // The reader sees errors as well.
  stream_->write(batch_.finish(), [self = shared_from_this()](const Status&) {});
  reader_ = std::make_unique<FrameReader>(*stream_, *this, kResponseBufferBytes);
  reader_->start(weak_from_this());
}

bool RpcClient::on_frame(const wire::FrameHeader& header, SharedBytes payload) {
  wire::BatchReader records(std::move(payload));
  if (header.kind != wire::FrameKind::kBatch ||
      records.next() != wire::BatchReader::Item::kResponse ||
      records.response().id != request_.id) {
    fail({StatusCode::kCorruption, "something other than a response arrived"});
  } else {
    finish(std::move(records.response()));
  }
  return false;
}

void RpcClient::on_end(const Status& status) {
  if (status.code() != StatusCode::kCorruption) return fail(status);
  fail({status.code(), status.message() + " (is this the -raft address of a node?)"});
}

void RpcClient::fail(const Status& why) {
  // If the request may have been sent, its outcome is unknown.
  const StatusCode code = stream_ ? StatusCode::kUnknownOutcome : StatusCode::kUnavailable;
  finish(Status(code, whom_ + ": " + why.message()));
}

void RpcClient::cancel() {
  executor_.post([self = shared_from_this()] {
    self->finish(Status(StatusCode::kCancelled, "this node is shutting down"));
  });
}

void RpcClient::finish(Result<wire::Response> result) {
  if (!done_) return;
  const std::shared_ptr<RpcClient> self = shared_from_this();
  Done done = std::exchange(done_, nullptr);
  timer_.cancel();
  if (connector_) connector_->close();
  if (stream_) stream_->close();
  done(std::move(result));
}

}  // namespace multiraft::transport
