// The Authorization field and the bodies of /v1/auth: what is accepted is valid, and is printed in
// a form that means the same.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/credentials.h"
#include "api/text.h"
#include "api/user_json.h"
#include "base/assert.h"
#include "base/utf8.h"
#include "responses/writer.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto credentials = api::parse_authorization(input)) {
    MR_ASSERT(!credentials->token.empty());
  }
  MR_ASSERT(auth::without_tokens(input).find(auth::kTokenPrefix) == std::string::npos);
  if (const auto id = auth::parse_id(input)) MR_ASSERT(auth::id_text(*id) == input);

  std::vector<auth::Grant> grants;
  const std::string wrong = api::parse_user_body(input, grants);
  MR_ASSERT(is_utf8(wrong));
  if (wrong.empty()) {
    MR_ASSERT(auth::UserTable().put({"user", grants}).is_ok());
    std::vector<auth::Grant> again;
    std::string list;
    for (const responses::Grant& grant : api::grants_response(grants)) {
      list += (list.empty() ? "" : ",") + responses::json_text(grant);
    }
    MR_ASSERT(api::parse_user_body("{\"grants\":[" + list + "]}", again).empty());
    MR_ASSERT(again == grants);
  }
  uint64_t ttl = 0;
  if (api::parse_new_token_body(input, ttl).empty()) MR_ASSERT(ttl <= api::kTokenTtlSecondsMax);
  auth::Token token;
  if (std::string note; api::parse_revocation_body(input, note).empty()) {
    MR_ASSERT(note.size() <= input.size());
  }
  if (api::parse_stored_token_body(input, token).empty()) {
    MR_ASSERT(auth::UserTable().put({"user", {}, {token}}).is_ok());
    MR_ASSERT(is_utf8(responses::json_text(api::token_response(token))));
  }
  return 0;
}
