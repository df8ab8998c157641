// Any bytes as a small file of a continuous backup, as a name in it, and as a time that a user has
// typed. Whatever is accepted can be written and read again.

#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/agent/layout.h"
#include "backup/agent/retention_files.h"
#include "backup/agent/scrub_progress.h"
#include "backup/agent/times.h"
#include "backup/agent/typed_moment.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes = fuzz::view_of(data, size);
  if (const auto identity = agent::decode_identity(bytes)) {
    MR_ASSERT(encode(*identity) == bytes);
  }
  if (const auto start = agent::decode_start(bytes)) MR_ASSERT(encode(*start) == bytes);
  if (const auto head = agent::Head::parse(bytes)) MR_ASSERT(head->text() == bytes);
  if (const auto ages = agent::decode_ages(bytes)) {
    MR_ASSERT(agent::encode_ages(*ages) == bytes);
  }
  if (const auto progress = agent::decode_scrub_progress(bytes)) {
    MR_ASSERT(encode(*progress) == bytes);
  }
  if (const auto file = agent::KeepFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto file = agent::AgesFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto file = agent::HoldFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto id = agent::RunId::parse(bytes)) MR_ASSERT(id->text() == bytes);
  if (const auto point = agent::Point::parse({}, bytes)) {
    MR_ASSERT(point->path().ends_with(bytes));
  }
  if (const auto time_ms = agent::typed_time(bytes)) {
    const auto again = agent::typed_time(agent::time_text(*time_ms));
    MR_ASSERT(again && *again == *time_ms);
  }
  // The abbreviation of a fixed zone is its offset, which reaches no code for named zones.
  static const absl::TimeZone kZone = [] {
    absl::TimeZone zone;
    absl::LoadTimeZone("Europe/Berlin", &zone);
    return zone;
  }();
  if (const auto moment = agent::typed_moment(bytes, kZone)) {
    constexpr uint64_t kNowMs = 1'927'627'200'000;
    const uint64_t time_ms = moment->resolve(kNowMs);
    MR_ASSERT(moment->form != agent::Moment::Form::kRelative || time_ms <= kNowMs);
    for (const std::string& text : {agent::time_text(time_ms), agent::compact_time(time_ms)}) {
      const auto again = agent::typed_moment(text, kZone);
      MR_ASSERT(again && again->resolve(0) == time_ms);
    }
  }
  return 0;
}
