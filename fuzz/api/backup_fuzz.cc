// The bodies of the requests below /v1/backups, one per line: whatever is accepted leaves valid
// records, which can be assessed and shown as JSON.

#include <algorithm>
#include <boost/json/value.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/backup_json.h"
#include "api/json_document.h"
#include "base/assert.h"
#include "base/utf8.h"
#include "responses/writer.h"
#include "service/health/backup_health.h"

using namespace multiraft;

namespace {

constexpr uint64_t kNowMs = 1'927'627'200'000;

template <class Command>
void apply_parsed(registry::BackupTable& backups, const Command& command,
                  const std::string& wrong) {
  MR_ASSERT(is_utf8(wrong));
  if (!wrong.empty()) return;
  const registry::BackupTable before = backups;
  if (!apply_to(backups, command).is_ok()) MR_ASSERT(backups == before);
  MR_ASSERT(registry::are_valid(backups));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  registry::BackupTable backups;
  for (std::string_view rest(reinterpret_cast<const char*>(data), size); !rest.empty();) {
    const std::string_view body = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(body.size() + 1, rest.size()));
    registry::ReportBackup report{.name = "name", .now_ms = kNowMs};
    apply_parsed(backups, report, api::parse_backup_report(body, report));
    registry::NoteBackupEvent event{.name = "name", .now_ms = kNowMs};
    apply_parsed(backups, event, api::parse_backup_event(body, event));
    registry::BeginEpoch epoch;
    MR_ASSERT(is_utf8(api::parse_epoch_request(body, epoch)));
  }
  const std::vector<service::BackupHealth> assessed = service::assess_backups(backups, kNowMs);
  for (const service::BackupHealth& backup : assessed) {
    boost::json::value shown;
    MR_ASSERT(
        api::parse_document(responses::json_text(api::backup_response(backup)), shown).empty());
    MR_ASSERT(std::string_view(shown.at("location").as_string()) == backup.record.location);
  }
  std::vector<service::Problem> problems;
  service::add_backup_problems(assessed, problems);
  for (const service::Problem& problem : problems) MR_ASSERT(is_utf8(problem.text()));
  return 0;
}
