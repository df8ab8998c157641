#pragma once
// One TLS connection without any input or output: bytes from the network go in, bytes for the
// network come out.

#include <openssl/ssl.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "env/peer.h"
#include "multiraft/status.h"
#include "security/tls_context.h"

namespace multiraft::security {

/// The first byte that a TLS client sends. No frame between nodes and no HTTP request begins so.
inline constexpr char kHandshakeRecord = 0x16;

/// Used by one thread at a time. Errors are final:
///   kInvalidArgument  one side refuses the other's certificate, so trying again will not help
///   kUnsupported      the other side has answered, but not with TLS
///   kIoError          anything else
class TlsSession {
 public:
  /// The most data that fits into one record.
  static constexpr size_t kRecordBytes = 16 * 1024;

  /// `host`: for a client, the name or address that the server's certificate must have; or empty.
  explicit TlsSession(std::shared_ptr<const TlsContext> context, const std::string& host = {});
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // -- From the network.
  /// True if nothing can be decrypted before more bytes arrive.
  bool needs_input() const;
  /// Where the next bytes go: space for about `wanted` of them. Requires needs_input().
  std::span<char> input_space(size_t wanted);
  void commit_input(size_t bytes);

  // -- To the network.
  size_t output_bytes() const { return output_.size(); }
  /// Makes room for the records of so many bytes, so that the output is not copied as it grows.
  void expect_output(size_t bytes);
  /// Valid until the next call of this function or of release_output().
  std::string_view take_output();
  /// Frees large buffers, because nothing more is to be sent for now.
  void release_output();

  /// Goes on as far as the input allows. True when the handshake is complete. There may be output
  /// afterwards, also after an error.
  Result<bool> handshake();
  /// Valid after the handshake.
  const env::Peer& peer() const { return judgement_.peer; }
  /// Null unless this side is a node and the other side has shown a certificate.
  PeerCheck* peer_check() const { return judgement_.check.get(); }
  /// Fails the session if the peer's certificate was withdrawn. False after any failure. decrypt()
  /// and encrypt() call it first.
  bool check_peer();

  /// Returns the number of bytes. 0: more input is needed, unless has_ended().
  Result<size_t> decrypt(std::span<char> buffer);
  /// The other side has announced the end of its data.
  bool has_ended() const { return has_ended_; }
  /// At most kRecordBytes.
  Status encrypt(std::string_view bytes);
  /// Announces the end of the data. Idempotent.
  void end_output();

 private:
  static const BIO_METHOD* buffer_method();
  static int read_input(BIO* bio, char* to, size_t size, size_t* done);
  static int write_output(BIO* bio, const char* from, size_t size, size_t* done);
  Status fail();
  Status describe_failure() const;

  const std::shared_ptr<const TlsContext> context_;
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  Judgement judgement_;
  Status failure_;

  std::unique_ptr<char[]> input_;
  size_t input_capacity_ = 0;
  size_t input_begin_ = 0;
  size_t input_end_ = 0;
  bool is_starved_ = false;  ///< In the current call OpenSSL has found no more input.
  bool has_input_ = false;   ///< Any byte has arrived.
  bool is_plain_ = false;    ///< The first one shows that the other side does not speak TLS.
  bool has_data_ = false;    ///< Any data was decrypted.
  bool has_ended_ = false;

  std::string output_;
  std::string taken_output_;
  bool has_ended_output_ = false;
  uint32_t records_of_key_ = 0;
};

}  // namespace multiraft::security
