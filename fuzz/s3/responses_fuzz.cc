// Reads any bytes as the body of an S3 response. A body has at most one meaning.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "backup/s3/responses.h"
#include "backup/s3/versions.h"
#include "base/assert.h"
#include "fuzz/input.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view body = fuzz::view_of(data, size);
  const auto page = s3::parse_list_page(body);
  const bool is_error = s3::parse_error_body(body).has_value();
  const bool is_deletion = s3::is_complete_deletion(body);
  const bool is_sts_error = s3::parse_sts_error(body).has_value();
  const auto versions = s3::parse_version_page(body);
  if (versions) {
    s3::VersionChooser chooser(INT64_MAX);
    chooser.add_page(versions->versions);
    MR_ASSERT(std::move(chooser).finish().size() <= versions->versions.size());
  }
  MR_ASSERT(int{page.is_ok()} + int{versions.is_ok()} + int{is_error} + int{is_deletion} +
                int{is_sts_error} <=
            1);
  if (page) {
    MR_ASSERT(page->keys.size() + page->prefixes.size() < size);
  } else {
    MR_ASSERT(page.status().code() == StatusCode::kIoError);
  }
  return 0;
}
