// The messages of cuts and of a census, if they are accepted, are encoded to the same bytes.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "keyspace/history/cut_messages.h"
#include "keyspace/history/pin_batches.h"
#include "keyspace/history/snapshot_census.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto request = keyspace::decode_cut_request(bytes)) {
    MR_ASSERT(keyspace::encode_cut_request(*request).view() == bytes);
  }
  if (const auto reports = keyspace::decode_cut_reports(bytes)) {
    MR_ASSERT(keyspace::encode_cut_reports(*reports).view() == bytes);
  }
  if (const auto round = keyspace::decode_round_reports(bytes)) {
    MR_ASSERT(keyspace::encode_round_reports(*round).view() == bytes);
  }
  if (const auto calls = keyspace::decode_pin_batch(bytes)) {
    MR_ASSERT(keyspace::encode_pin_batch(*calls) == bytes);
  }
  if (const auto query = keyspace::decode_census_query(bytes)) {
    MR_ASSERT(keyspace::encode_census_query(*query) == bytes);
  }
  if (const auto census = keyspace::decode_census(bytes)) {
    MR_ASSERT(keyspace::encode_census(*census) == bytes);
  }
  return 0;
}
