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

namespace {

/// Boost.JSON may misread the last digit of a real number, or round a tiny one to 0.
boost::json::value without_reals(boost::json::value value) {
  if (value.is_double()) return 0;
  if (auto* items = value.if_array()) {
    for (auto& item : *items) item = without_reals(item);
  } else if (auto* object = value.if_object()) {
    for (auto& field : *object) field.value() = without_reals(field.value());
  }
  return value;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const boost::json::value document = responses::parse_json(fuzz::view_of(data, size));
  responses::AllResponses::for_each([&document]<class Response>(const Response&) {
    const std::string text = responses::json_text(responses::from_json<Response>(document));
    const boost::json::value again = responses::parse_json(text);
    MR_ASSERT(again.is_object());
    const std::string copy = responses::json_text(responses::from_json<Response>(again));
    MR_ASSERT(without_reals(responses::parse_json(copy)) == without_reals(again));
  });
  return 0;
}
