// Server-sent events as multiraftctl reads them. How the input is cut into pieces must not matter.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "client/event_stream.h"

namespace {

using multiraft::client::EventStream;
using multiraft::client::ServerEvent;

std::vector<std::string> fields_of_events(std::string_view bytes, size_t piece_bytes) {
  std::vector<std::string> fields;
  EventStream stream([&](const ServerEvent& event) {
    fields.insert(fields.end(), {event.id, event.name, event.data});
  });
  for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
    stream.feed(bytes.substr(at, piece_bytes));
  }
  return fields;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  MR_ASSERT(fields_of_events(input, 1) == fields_of_events(input, size + 1));
  return 0;
}
