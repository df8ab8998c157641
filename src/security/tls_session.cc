#include "security/tls_session.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "security/live_trust.h"
#include "security/names.h"

namespace multiraft::security {
namespace {

constexpr char kAlertRecord = 0x15;
constexpr size_t kInputBytesMin = 4 * limits::kKiB;
constexpr size_t kInputBytesMax = 64 * limits::kKiB;
constexpr size_t kKeptOutputBytesMax = 2 * limits::kKiB;
/// The header, nonce and tag of a record, rounded up.
constexpr size_t kRecordOverheadBytes = 32;
/// Some messages are answered while reading. A peer must not pile up these answers.
constexpr size_t kUnaskedOutputBytesMax = 16 * limits::kKiB;
/// RFC 8446 5.5 allows 2^24.5 records with one key, and OpenSSL does not count them.
constexpr uint32_t kRecordsPerKey = 1U << 22;

bool is_alert_about_certificate(int reason) {
  switch (reason - SSL_AD_REASON_OFFSET) {
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_CERTIFICATE_REQUIRED:
      return true;
    default:
      return false;
  }
}

void expect_host(SSL* ssl, const std::string& host) {
  X509_VERIFY_PARAM* checks = SSL_get0_param(ssl);
  int is_set = 0;
  if (is_ip_address(host)) {
    is_set = X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str());
  } else {
    is_set = X509_VERIFY_PARAM_set1_host(checks, host.c_str(), 0);
    SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
             const_cast<char*>(host.c_str()));
  }
  MR_ASSERT_MSG(is_set == 1, "without its name any server would be accepted");
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, const std::string& host)
    : context_(std::move(context)), ssl_(SSL_new(context_->native()), SSL_free) {
  BIO* buffers = BIO_new(buffer_method());
  MR_ASSERT_MSG(ssl_ && buffers != nullptr, "OpenSSL has no memory for a connection");
  BIO_set_data(buffers, this);
  BIO_set_init(buffers, 1);
  SSL_set_bio(ssl_.get(), buffers, buffers);
  SSL_set_ex_data(ssl_.get(), 0, &judgement_);
  context_->is_server() ? SSL_set_accept_state(ssl_.get()) : SSL_set_connect_state(ssl_.get());
  if (!host.empty()) expect_host(ssl_.get(), host);
}

// -- The buffers, as OpenSSL sees them.

const BIO_METHOD* TlsSession::buffer_method() {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "multiraft");
    MR_ASSERT(method != nullptr);
    BIO_meth_set_read_ex(method, &TlsSession::read_input);
    BIO_meth_set_write_ex(method, &TlsSession::write_output);
    BIO_meth_set_ctrl(method, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return method;
  }();
  return kMethod;
}

int TlsSession::read_input(BIO* bio, char* to, size_t size, size_t* done) {
  TlsSession& self = *static_cast<TlsSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *done = std::min(size, self.input_end_ - self.input_begin_);
  if (*done == 0) {
    self.is_starved_ = true;
    BIO_set_retry_read(bio);
    return 0;
  }
  std::memcpy(to, self.input_.get() + self.input_begin_, *done);
  self.input_begin_ += *done;
  return 1;
}

int TlsSession::write_output(BIO* bio, const char* from, size_t size, size_t* done) {
  static_cast<TlsSession*>(BIO_get_data(bio))->output_.append(from, size);
  *done = size;
  return 1;
}

// -- The buffers, as the network sees them.

bool TlsSession::needs_input() const {
  return input_begin_ == input_end_ && SSL_pending(ssl_.get()) == 0 && failure_ && !has_ended_;
}

/// Follows the reader's buffer, so that an idle connection costs little.
std::span<char> TlsSession::input_space(size_t wanted) {
  MR_ASSERT(input_begin_ == input_end_);
  wanted = std::clamp(wanted, kInputBytesMin, kInputBytesMax);
  if (wanted > input_capacity_ || wanted <= input_capacity_ / 4) {
    input_ = std::make_unique_for_overwrite<char[]>(wanted);
    input_capacity_ = wanted;
  }
  input_begin_ = input_end_ = 0;
  return {input_.get(), input_capacity_};
}

void TlsSession::commit_input(size_t bytes) {
  MR_ASSERT(bytes > 0 && bytes <= input_capacity_);
  input_end_ = bytes;
  if (std::exchange(has_input_, true)) return;
  is_plain_ = input_[0] != kHandshakeRecord && input_[0] != kAlertRecord;
}

void TlsSession::expect_output(size_t bytes) {
  const size_t needed = output_.size() + bytes + (1 + bytes / kRecordBytes) * kRecordOverheadBytes;
  if (needed > output_.capacity()) output_.reserve(needed);
}

std::string_view TlsSession::take_output() {
  taken_output_.swap(output_);
  output_.clear();
  return taken_output_;
}

void TlsSession::release_output() {
  taken_output_.clear();
  for (std::string* buffer : {&taken_output_, &output_}) {
    if (buffer->empty() && buffer->capacity() > kKeptOutputBytesMax) std::string().swap(*buffer);
  }
}

// -- The protocol.

Result<bool> TlsSession::handshake() {
  if (!failure_) return failure_;
  if (is_plain_) return fail();
  ERR_clear_error();
  is_starved_ = false;
  if (SSL_do_handshake(ssl_.get()) != 1) return is_starved_ ? Result<bool>(false) : fail();
  judgement_.peer.is_tls = true;
  return true;
}

bool TlsSession::check_peer() {
  if (failure_ && judgement_.check) {
    if (Status status = judgement_.check->check(); !status) failure_ = std::move(status);
  }
  return failure_.is_ok();
}

Result<size_t> TlsSession::decrypt(std::span<char> buffer) {
  if (!check_peer()) return failure_;
  const size_t output_before = output_.size();
  size_t filled = 0;
  while (filled < buffer.size() && failure_ && !has_ended_ && !needs_input()) {
    size_t n = 0;
    is_starved_ = false;
    if (SSL_read_ex(ssl_.get(), buffer.data() + filled, buffer.size() - filled, &n) == 1) {
      filled += n;
      has_data_ = true;
    } else if (is_starved_) {
      break;
    } else if (SSL_get_error(ssl_.get(), 0) == SSL_ERROR_ZERO_RETURN) {
      has_ended_ = true;
    } else {
      failure_ = fail();
    }
  }
  if (output_.size() > std::max(output_before, kUnaskedOutputBytesMax) && failure_) {
    failure_ = Status(StatusCode::kIoError, "TLS: the other side sends too many control messages");
  }
  // Data that came before an error is delivered first.
  if (filled == 0 && !failure_) return failure_;
  return filled;
}

Status TlsSession::encrypt(std::string_view bytes) {
  MR_ASSERT(!bytes.empty() && bytes.size() <= kRecordBytes);
  if (!check_peer()) return failure_;
  if (has_ended_output_) return {StatusCode::kIoError, "TLS: a write after the end of the stream"};
  if (++records_of_key_ == kRecordsPerKey && SSL_version(ssl_.get()) == TLS1_3_VERSION) {
    records_of_key_ = 0;
    if (SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) != 1) return fail();
  }
  size_t n = 0;
  return SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &n) == 1 ? Status::ok() : fail();
}

void TlsSession::end_output() {
  if (std::exchange(has_ended_output_, true) || !failure_) return;
  if (SSL_shutdown(ssl_.get()) < 0) ERR_clear_error();
}

Status TlsSession::fail() {
  failure_ = describe_failure();
  ERR_clear_error();
  return failure_;
}

Status TlsSession::describe_failure() const {
  if (is_plain_) return {StatusCode::kUnsupported, "the other side does not speak TLS"};
  if (const long error = SSL_get_verify_result(ssl_.get()); error != X509_V_OK) {
    const std::string why =
        judgement_.why.empty() ? X509_verify_cert_error_string(error) : judgement_.why;
    return {StatusCode::kInvalidArgument, "its certificate is not accepted: " + why};
  }
  const int reason = ERR_GET_REASON(ERR_peek_last_error());
  const std::string why = take_openssl_error();
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    return {StatusCode::kInvalidArgument, "it has presented no certificate"};
  }
  // Before the end of the handshake anybody on the network could have sent this alert.
  if (reason == SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_REVOKED && !has_data_ &&
      judgement_.peer.is_tls && judgement_.peer.is_node) {
    return {StatusCode::kInvalidArgument, env::kRevokedByPeer};
  }
  // In TLS 1.3 a client learns this from its first read. The server has then read none of its data.
  if (!has_data_ && is_alert_about_certificate(reason)) {
    return {StatusCode::kInvalidArgument, "it does not accept our certificate (" + why + ")"};
  }
  return {StatusCode::kIoError, "TLS: " + why};
}

}  // namespace multiraft::security
