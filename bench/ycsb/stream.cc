#include "stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

namespace multiraft::bench {

Stream::~Stream() {
  SSL_free(tls_);
  if (socket_ >= 0) ::close(socket_);
}

bool Stream::connect(uint16_t port, const Handshake& handshake) {
  socket_ = ::socket(AF_INET, SOCK_STREAM, 0);
  if (socket_ < 0) return false;
  const int on = 1;
  ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return false;
  const std::string ca_file = setting("BENCH_CA_FILE");
  return ca_file.empty() || start_tls(ca_file, handshake);
}

bool Stream::start_tls(const std::string& ca_file, const Handshake& handshake) {
  if (!handshake.request.empty()) {
    char reply = 0;
    if (!send(handshake.request) || ::recv(socket_, &reply, 1, 0) != 1 || reply != 'S')
      return false;
  }
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  if (SSL_CTX_load_verify_file(context, ca_file.c_str()) == 1) tls_ = SSL_new(context);
  SSL_CTX_free(context);
  if (tls_ == nullptr) return false;
  if (!handshake.alpn.empty()) {
    SSL_set_alpn_protos(tls_, reinterpret_cast<const unsigned char*>(handshake.alpn.data()),
                        static_cast<unsigned>(handshake.alpn.size()));
  }
  if (SSL_set_fd(tls_, socket_) != 1 || SSL_connect(tls_) != 1) return false;
  // From now on OpenSSL reads from memory, so that half a record cannot block other connections.
  SSL_set0_rbio(tls_, BIO_new(BIO_s_mem()));
  return true;
}

bool Stream::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = tls_ != nullptr
                             ? SSL_write(tls_, bytes.data(), static_cast<int>(bytes.size()))
                             : ::send(socket_, bytes.data(), bytes.size(), 0);
    if (sent <= 0) return false;
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
  return true;
}

bool Stream::receive(std::span<char> buffer, std::string& input) {
  const ssize_t received = ::recv(socket_, buffer.data(), buffer.size(), 0);
  if (received <= 0) return false;
  if (tls_ == nullptr) {
    input.append(buffer.data(), static_cast<size_t>(received));
    return true;
  }
  BIO_write(SSL_get_rbio(tls_), buffer.data(), static_cast<int>(received));
  int size = 0;
  while ((size = SSL_read(tls_, buffer.data(), static_cast<int>(buffer.size()))) > 0) {
    input.append(buffer.data(), static_cast<size_t>(size));
  }
  return SSL_get_error(tls_, size) == SSL_ERROR_WANT_READ;
}

}  // namespace multiraft::bench
