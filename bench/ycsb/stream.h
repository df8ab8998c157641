// A connection to a port on loopback, which uses TLS if BENCH_CA_FILE is set.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol.h"

namespace multiraft::bench {

/// Each method returns false if the connection has failed.
class Stream {
 public:
  Stream() = default;
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;
  ~Stream();

  bool connect(uint16_t port, const Handshake& handshake);
  /// Blocks, which is safe because the server has at most one request to read.
  bool send(std::string_view bytes);
  /// Call this when the descriptor is readable. It appends to `input`, possibly nothing.
  bool receive(std::span<char> buffer, std::string& input);

  int descriptor() const { return socket_; }

 private:
  bool start_tls(const std::string& ca_file, const Handshake& handshake);

  int socket_ = -1;
  SSL* tls_ = nullptr;
};

}  // namespace multiraft::bench
