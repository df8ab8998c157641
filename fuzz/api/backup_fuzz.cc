// The body of PUT /v1/backups/{backup}: what is accepted and valid can be shown as JSON.

#include <boost/json/value.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "api/backup_json.h"
#include "api/json_document.h"
#include "base/assert.h"
#include "base/utf8.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  registry::ReportBackup report{"name"};
  const std::string wrong =
      api::parse_backup_report({reinterpret_cast<const char*>(data), size}, report);
  MR_ASSERT(is_utf8(wrong));
  if (!wrong.empty() || !registry::fault_of(report).empty()) return 0;
  const registry::BackupRecord record{
      report.name, report.location.value_or(""), report.follower.value_or(""),      1,
      1,           report.restore_point_ms,      report.max_age_seconds.value_or(0)};
  MR_ASSERT(registry::are_valid(registry::BackupTable{record}));
  boost::json::value shown;
  MR_ASSERT(api::parse_document(api::backup_text({record, 0}), shown).empty());
  MR_ASSERT(std::string_view(shown.at("location").as_string()) == record.location);
  return 0;
}
