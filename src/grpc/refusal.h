#pragma once
// A connection that is not admitted. It gets one fixed response, whatever it sends.

#include <memory>
#include <string>
#include <string_view>

#include "env/network.h"
#include "grpc/connection.h"

namespace multiraft::grpc {

/// If the client speaks HTTP/2, its first call ends with kUnauthenticated and `reason`, which must
/// be static ASCII text of at most 126 bytes. Any other client gets `http1_response`. The
/// connection then discards its input until the client closes it, so its owner must limit its
/// lifetime.
std::shared_ptr<Connection> make_refused_connection(std::unique_ptr<env::Stream> stream,
                                                    std::string_view reason,
                                                    std::string http1_response);

}  // namespace multiraft::grpc
