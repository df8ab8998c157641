#include "security/tls_stream.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "security/live_trust.h"

namespace multiraft::security {
namespace {

/// A long write is encrypted in pieces of this size, so a peer that does not read costs no more.
constexpr size_t kPieceBytes = 48 * limits::kKiB;

void await_handshake_input(env::Stream& stream, TlsSession& session, Callback<void(Status)> done) {
  stream.read_some(session.input_space(0),
                   [&stream, &session, done = std::move(done)](const Result<size_t>& n) mutable {
                     if (!n) return done(n.status());
                     if (*n == 0) {
                       return done({StatusCode::kUnavailable,
                                    "the other side closed the connection in the TLS handshake"});
                     }
                     session.commit_input(*n);
                     shake_hands(stream, session, std::move(done));
                   });
}

/// The callbacks of the user travel within those of the inner stream. So they are dropped exactly
/// when that stream drops its own, also when the executor ends.
class TlsStream final : public env::AuthenticatedStream {
 public:
  TlsStream(env::Executor& executor, std::unique_ptr<env::Stream> inner,
            std::unique_ptr<TlsSession> session)
      : executor_(executor), session_(std::move(session)), inner_(std::move(inner)) {
    if (session_->peer_check() != nullptr) check_peer_later();
  }
  ~TlsStream() override { TlsStream::close(); }

  void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) override {
    MR_ASSERT(!buffer.empty());
    if (lifetime_.ended()) return;
    if (session_->needs_input()) return receive(buffer, std::move(done));
    if (next_read_ != nullptr) {
      *next_read_ = {buffer, std::move(done)};
      return;
    }
    executor_.post(if_alive(lifetime_, [this, buffer, done = std::move(done)]() mutable {
      deliver(buffer, std::move(done));
    }));
  }

  void write(std::span<const std::string_view> parts, Callback<void(Status)> done) override {
    if (lifetime_.ended()) return;
    if (is_shut_down_) return fail_later(std::move(done), {StatusCode::kIoError, "shut down"});
    MR_ASSERT(!is_writing_);
    unsent_.assign(parts.begin(), parts.end());
    std::erase(unsent_, std::string_view());
    first_unsent_ = 0;
    send(std::move(done));
  }

  void shutdown_write() override {
    if (lifetime_.ended() || std::exchange(is_shut_down_, true)) return;
    if (!is_writing_) send_end();
  }

  void close() override {
    if (lifetime_.ended()) return;
    lifetime_.end();
    // Strict clients take an end without this notice for an attack. It is sent at once or never.
    if (!is_writing_ && !is_shut_down_) send_end();
    inner_->close();
  }

  void prioritize() override {
    is_prioritized_ = true;
    inner_->prioritize();
  }
  std::string local_address() const override { return inner_->local_address(); }
  std::string remote_address() const override { return inner_->remote_address(); }
  const env::Peer& peer() const override { return session_->peer(); }
  bool is_outdated() const override {
    return session_->peer_check() != nullptr && session_->peer_check()->is_outdated();
  }

  void move_to(env::Executor& other, Callback<void(std::unique_ptr<Stream>)> ready) override {
    if (lifetime_.ended()) return;
    lifetime_.end();
    inner_->move_to(other, [&other, session = std::move(session_),
                            ready = std::move(ready)](std::unique_ptr<Stream> moved) mutable {
      ready(make_tls_stream(other, std::move(moved), std::move(session)));
    });
  }

 private:
  struct Read {
    std::span<char> buffer;
    Callback<void(Result<size_t>)> done;
  };

  /// The session checks the peer before it passes any data. This timer also ends a connection that
  /// is idle, so that the client of a quiet watch learns that it is no longer served.
  void check_peer_later() {
    executor_.run_at(session_->peer_check()->next_check_at(), if_alive(lifetime_, [this] {
                       if (session_->check_peer()) return check_peer_later();
                       if (!std::exchange(is_shut_down_, true) && !is_writing_)
                         inner_->shutdown_write();
                     }));
  }

  void receive(std::span<char> buffer, Callback<void(Result<size_t>)> done) {
    inner_->read_some(session_->input_space(buffer.size()),
                      [this, buffer, done = std::move(done)](Result<size_t> n) mutable {
                        // An end without a notice is normal for a process that was killed. All
                        // protocols above know where their messages end.
                        if (!n || *n == 0) return done(std::move(n));
                        session_->commit_input(*n);
                        deliver(buffer, std::move(done));
                      });
  }

  /// A prioritized stream hands out all input that it has received, because a posted task would
  /// cost it a round of the event loop for each frame.
  void deliver(std::span<char> buffer, Callback<void(Result<size_t>)> done) {
    for (Read read{buffer, std::move(done)}; read.done;) {
      Result<size_t> n = session_->decrypt(read.buffer);
      const bool has_bytes = n && *n > 0;
      if (n && !has_bytes && !session_->has_ended())
        return receive(read.buffer, std::move(read.done));
      if (!is_prioritized_ || !has_bytes) return read.done(std::move(n));
      const auto watch = lifetime_.watch();
      next_read_ = &read;
      std::exchange(read.done, nullptr)(std::move(n));
      if (watch.ended()) return;
      next_read_ = nullptr;
    }
  }

  void send(Callback<void(Status)> done) {
    session_->expect_output(bytes_of_next_piece());
    Status status;
    do {
      status = encrypt_record();
    } while (status && first_unsent_ < unsent_.size() && session_->output_bytes() < kPieceBytes);
    if (!status) return fail_later(std::move(done), std::move(status));
    is_writing_ = true;
    const std::string_view piece = session_->take_output();
    inner_->write({&piece, 1}, [this, done = std::move(done)](Status written) mutable {
      is_writing_ = false;
      if (written && first_unsent_ < unsent_.size()) return send(std::move(done));
      session_->release_output();
      if (is_shut_down_) send_end();
      done(std::move(written));
    });
  }

  size_t bytes_of_next_piece() const {
    size_t bytes = 0;
    for (size_t i = first_unsent_; i < unsent_.size() && bytes < kPieceBytes; ++i) {
      bytes += unsent_[i].size();
    }
    return std::min(bytes, kPieceBytes);
  }

  /// Short parts share a record, since each record has a fixed cost.
  Status encrypt_record() {
    if (first_unsent_ == unsent_.size()) return Status::ok();
    if (unsent_[first_unsent_].size() >= TlsSession::kRecordBytes ||
        first_unsent_ + 1 == unsent_.size()) {
      return session_->encrypt(take_unsent(TlsSession::kRecordBytes));
    }
    std::array<char, TlsSession::kRecordBytes> record;
    size_t size = 0;
    while (size < record.size() && first_unsent_ < unsent_.size()) {
      const std::string_view bytes = take_unsent(record.size() - size);
      std::memcpy(record.data() + size, bytes.data(), bytes.size());
      size += bytes.size();
    }
    return session_->encrypt({record.data(), size});
  }

  std::string_view take_unsent(size_t bytes_max) {
    std::string_view& part = unsent_[first_unsent_];
    const std::string_view bytes = part.substr(0, bytes_max);
    part.remove_prefix(bytes.size());
    if (part.empty()) ++first_unsent_;
    return bytes;
  }

  void send_end() {
    session_->end_output();
    is_writing_ = true;
    const std::string_view notice = session_->take_output();
    inner_->write({&notice, 1}, [](const Status&) {});
    inner_->shutdown_write();
  }

  void fail_later(Callback<void(Status)> done, Status why) {
    executor_.post(if_alive(lifetime_, [done = std::move(done), why = std::move(why)]() mutable {
      done(std::move(why));
    }));
  }

  env::Executor& executor_;
  std::unique_ptr<TlsSession> session_;
  const std::unique_ptr<env::Stream> inner_;
  std::vector<std::string_view> unsent_;
  size_t first_unsent_ = 0;
  Read* next_read_ = nullptr;  ///< Set while a prioritized stream calls its reader.
  bool is_prioritized_ = false;
  bool is_writing_ = false;
  bool is_shut_down_ = false;
  Lifetime lifetime_;  ///< Ends when the stream is closed or moved.
};

}  // namespace

void shake_hands(env::Stream& stream, TlsSession& session, Callback<void(Status)> done) {
  Result<bool> is_complete = session.handshake();
  auto go_on = [&stream, &session, is_complete = std::move(is_complete),
                done = std::move(done)](const Status& written) mutable {
    session.release_output();
    if (!is_complete) return done(is_complete.status());
    if (!written || *is_complete) return done(written);
    await_handshake_input(stream, session, std::move(done));
  };
  if (session.output_bytes() == 0) return go_on(Status::ok());
  const std::string_view output = session.take_output();
  stream.write({&output, 1}, std::move(go_on));
}

std::unique_ptr<env::Stream> make_tls_stream(env::Executor& executor,
                                             std::unique_ptr<env::Stream> stream,
                                             std::unique_ptr<TlsSession> session) {
  return std::make_unique<TlsStream>(executor, std::move(stream), std::move(session));
}

}  // namespace multiraft::security
