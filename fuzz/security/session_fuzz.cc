// Any bytes from the network, in pieces of a size that the first byte selects, into both sides of
// a TLS session. Recorded bytes never complete a handshake, and an error is final.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/assert.h"
#include "fuzz/input.h"
#include "security/tls_session.h"

using namespace multiraft;
using namespace multiraft::security;

namespace {

std::shared_ptr<const TlsContext> context_for(bool is_server) {
  const Result<Identity> identity = issue({Subject::Use::kAuthority, "fuzz", {}, 1}, nullptr, 0);
  TlsContext::Options options;
  options.is_server = is_server;
  options.identity = &*identity;
  options.judge = [](X509*, STACK_OF(X509)*) { return Judgement(); };
  return *TlsContext::make(options);
}

void feed(TlsSession& session, std::string_view bytes, size_t piece_bytes) {
  for (;;) {
    const Result<bool> is_complete = session.handshake();
    if (!is_complete) {
      MR_ASSERT(session.handshake().status() == is_complete.status());
      MR_ASSERT(!session.encrypt("x"));
      return;
    }
    MR_ASSERT(!*is_complete && !session.peer().is_tls && session.needs_input());
    if (bytes.empty()) return;
    const size_t n = bytes.copy(session.input_space(piece_bytes).data(), piece_bytes);
    session.commit_input(n);
    bytes.remove_prefix(n);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const auto kServer = context_for(true);
  static const auto kClient = context_for(false);
  if (size == 0) return 0;
  for (const auto& context : {kServer, kClient}) {
    TlsSession session(context);
    feed(session, fuzz::view_of(data + 1, size - 1), size_t{1} + 16U * data[0]);
  }
  return 0;
}
