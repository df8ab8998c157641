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
  if (const auto identity = continuous::decode_identity(bytes)) {
    MR_ASSERT(encode(*identity) == bytes);
  }
  if (const auto start = continuous::decode_start(bytes)) MR_ASSERT(encode(*start) == bytes);
  if (const auto head = continuous::Head::parse(bytes)) MR_ASSERT(head->text() == bytes);
  if (const auto ages = continuous::decode_ages(bytes)) {
    MR_ASSERT(continuous::encode_ages(*ages) == bytes);
  }
  if (const auto progress = continuous::decode_scrub_progress(bytes)) {
    MR_ASSERT(encode(*progress) == bytes);
  }
  if (const auto file = continuous::KeepFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto file = continuous::AgesFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto file = continuous::HoldFile::parse(bytes)) MR_ASSERT(file->path() == bytes);
  if (const auto id = continuous::RunId::parse(bytes)) MR_ASSERT(id->text() == bytes);
  if (const auto point = continuous::Point::parse({}, bytes)) {
    MR_ASSERT(point->path().ends_with(bytes));
  }
  if (const auto time_ms = continuous::typed_time(bytes)) {
    const auto again = continuous::typed_time(continuous::time_text(*time_ms));
    MR_ASSERT(again && *again == *time_ms);
  }
  // The abbreviation of a fixed zone is its offset, which reaches no code for named zones.
  static const absl::TimeZone kZone = [] {
    absl::TimeZone zone;
    absl::LoadTimeZone("Europe/Berlin", &zone);
    return zone;
  }();
  if (const auto moment = continuous::typed_moment(bytes, kZone)) {
    constexpr uint64_t kNowMs = 1'927'627'200'000;
    const uint64_t time_ms = moment->resolve(kNowMs);
    MR_ASSERT(moment->form != continuous::Moment::Form::kRelative || time_ms <= kNowMs);
    for (const std::string& text :
         {continuous::time_text(time_ms), continuous::compact_time(time_ms)}) {
      const auto again = continuous::typed_moment(text, kZone);
      MR_ASSERT(again && again->resolve(0) == time_ms);
    }
  }
  return 0;
}
