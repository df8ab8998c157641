// Reads any bytes as a credentials file, and as the response of each issuer of credentials. What it
// accepts must fit into an HTTP header.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "backup/s3/credentials.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

namespace {

void check(const s3::Credentials& credentials) {
  MR_ASSERT(!credentials.access_key_id.empty());
  MR_ASSERT(!credentials.secret_access_key.empty());
  MR_ASSERT(credentials.expires_ns.value_or(0) >= 0);
  MR_ASSERT(std::ranges::all_of(credentials.access_key_id + credentials.session_token,
                                [](char c) { return c > ' ' && c <= '~'; }));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text = fuzz::view_of(data, size);
  for (const s3::Issuer issuer : {s3::Issuer::kProcess, s3::Issuer::kContainer, s3::Issuer::kSts}) {
    if (const auto issued = s3::parse_issued_credentials(text, issuer)) check(*issued);
  }
  const auto profile = s3::parse_profile(text, "default");
  if (!profile) {
    MR_ASSERT(profile.status().code() == StatusCode::kInvalidArgument);
  } else if (profile->process.empty()) {
    check(profile->keys);
  } else {
    MR_ASSERT(profile->keys == s3::Credentials());
  }
  return 0;
}
