// Any text as each response that has a struct. What was read is written as valid JSON, which reads
// the same again.

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "fuzz/input.h"
#include "responses/all.h"
#include "responses/reader.h"
#include "responses/writer.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const boost::json::value document = responses::parse_json(fuzz::view_of(data, size));
  responses::AllResponses::for_each([&document]<class Response>(const Response&) {
    const std::string text = responses::json_text(responses::from_json<Response>(document));
    const boost::json::value again = responses::parse_json(text);
    MR_ASSERT(again.is_object());
    MR_ASSERT(responses::json_text(responses::from_json<Response>(again)) == text);
  });
  return 0;
}
