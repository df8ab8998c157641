#pragma once
// Signature Version 4. libcurl could sign too, but most of its versions do it wrongly in some way.

#include <cstdint>
#include <string_view>

#include "backup/s3/credentials.h"
#include "backup/s3/request.h"

namespace multiraft::s3 {

/// Adds Content-MD5, unless OpenSSL refuses that algorithm. DeleteObjects requires the header, and
/// so does a bucket with Object Lock.
void add_content_md5(HttpRequest& request);

/// Returns the request with the headers that authorize it for S3, which cover its body and all of
/// its headers. The URL must come from Address::url_of(), and `wall_ns` is the time of day.
HttpRequest sign(HttpRequest request, const Credentials& credentials, std::string_view region,
                 int64_t wall_ns);

}  // namespace multiraft::s3
