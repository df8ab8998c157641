#pragma once
// The client of the cluster's records of backups. A record says what a location can
// restore, and health judges it. The functions block and keep no state.
// All times are milliseconds since 1970 on the cluster's clock, and 0 means "none".

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/api/failure.h"
#include "multiraft/client.h"
#include "multiraft/types.h"

namespace multiraft::agent {

/// The cluster refuses a longer error, so the functions below shorten it.
inline constexpr size_t kReportedMessageBytesMax = 1024;

/// The restore points of the keys. Each point from the oldest to the newest can be restored.
struct RestorablePeriod {
  uint64_t oldest_ms = 0;
  uint64_t newest_ms = 0;
  friend bool operator==(const RestorablePeriod&, const RestorablePeriod&) = default;
};

/// An explicit group or an etcd store.
struct SavedGroup {
  GroupId group{};
  uint64_t saved_ms = 0;  ///< When it was last saved or found unchanged. 0: it has no copy yet.
  friend bool operator==(const SavedGroup&, const SavedGroup&) = default;
};

/// The times of two restore points between which no agent has saved any.
struct Gap {
  uint64_t from_ms = 0;
  uint64_t until_ms = 0;
  friend bool operator==(const Gap&, const Gap&) = default;
};

/// The record keeps the value of each field that is absent.
struct Report {
  std::string name{};
  std::optional<std::string> location{};  ///< For people. It must not contain a secret.
  /// The random id that is stored in the location: 1 to 64 letters and digits. The record keeps the
  /// first one, and refuses any other. Empty until the agent has read or written it.
  std::string location_id{};

  // -- The turn. If the record has an agent, either `agent` or `replaces` must name it.
  std::optional<std::string> agent{};  ///< Empty text gives up the turn.
  std::string replaces{};

  // -- What the agent promises. 0 promises nothing.
  std::optional<uint64_t> max_age_seconds{};         ///< Of the newest restore point.
  std::optional<uint64_t> base_max_age_seconds{};    ///< Include the time that saving takes.
  std::optional<uint64_t> groups_max_age_seconds{};  ///< Of each group, and of the users.
  std::optional<uint64_t> keep_seconds{};

  // -- What the location has.
  /// Only raises the newest point, as `backup save` does. An agent gives `period` instead.
  uint64_t restore_point_ms = 0;
  /// Replaces the record's period, and may be empty. Health reports lost history if the period
  /// loses points that are newer than `keep_seconds`, so leave it out while it is unknown.
  std::optional<RestorablePeriod> period{};
  std::optional<uint64_t> base_ms{};   ///< Of the newest complete base.
  std::optional<uint64_t> users_ms{};  ///< Like SavedGroup::saved_ms.
  /// All groups that the cluster has. The record keeps their number and the 64 oldest.
  std::optional<std::vector<SavedGroup>> groups{};
  /// Record::base_requests as it was before the newest complete base began. It never falls.
  uint64_t base_requests_served = 0;
  /// What is failing now. Empty text says that nothing is. It is shortened and made printable.
  std::optional<std::string> error{};

  // -- A cluster below version 7 ignores these.
  /// The epoch that the agent is saving. The report is refused unless it is empty or the cluster's.
  std::string epoch{};
  /// What the agent is about to write: at most 256 printable bytes.
  std::optional<std::string> head{};
  /// With `head`: the report is refused unless the record has one of the two.
  std::optional<std::string> previous_head{};
  std::optional<std::vector<Gap>> gaps{};  ///< All, oldest first. The record keeps the 32 newest.
  /// Of `scrubbed_ms`. Until there is one, it counts from the first report that has promised it.
  std::optional<uint64_t> verify_max_age_seconds{};
  std::optional<uint64_t> scrubbed_ms{};  ///< When the last complete pass over all files began.
  /// Record::point_requests as it was before the point `served_point_ms` was cut. It never falls.
  uint64_t point_requests_served = 0;
  uint64_t served_point_ms = 0;
  /// Set it before trying to save the last point. Health shows it once the turn is given up, or 25
  /// seconds later. Empty text clears it, and so does a later report with a newer restore point.
  std::optional<std::string> last_point_error{};
};

struct Record {
  std::string name{};
  std::string location{};
  std::string location_id{};
  std::string agent{};
  uint64_t reports = 0;
  uint64_t reported_ms = 0;  ///< Until there is a restore point, that of the first report.
  uint64_t max_age_seconds = 0;
  RestorablePeriod period{};
  bool is_stale = false;
  /// The clock of the node that has responded.
  uint64_t now_ms = 0;

  uint64_t keep_seconds = 0;
  uint64_t base_ms = 0;
  uint64_t users_ms = 0;
  std::vector<SavedGroup> groups{};  ///< The oldest first.
  uint64_t base_requests = 0;        ///< How often `backup now` or `verify` has asked for a base.
  uint64_t base_requests_served = 0;
  std::string last_error{};
  uint64_t last_error_ms = 0;
  bool is_failing = false;
  uint64_t verified_ms = 0;    ///< Of the last `verify`, whatever its result.
  std::string verify_error{};  ///< Empty if it has passed.
  bool awaits_repair = false;

  /// False below cluster version 7, where the record has none of the following.
  bool has_checks = false;
  std::string cluster_epoch{};
  std::string cluster_epoch_parent{};
  uint64_t cluster_epoch_began_ms = 0;  ///< 0 for the first epoch.
  bool is_epoch_of_restore = false;
  uint64_t access_digest = 0;  ///< See registry::access_digest().
  std::string epoch{};
  std::string head{};
  std::vector<Gap> gaps{};
  uint64_t scrubbed_ms = 0;
  uint64_t point_requests = 0;
  uint64_t point_requests_served = 0;
  uint64_t served_point_ms = 0;
  std::string last_point_error{};

  bool wants_point() const { return point_requests > point_requests_served; }
  bool wants_base() const { return base_requests > base_requests_served; }
  /// The last `verify` has found damage, and no base has been saved in response yet.
  bool is_damaged() const { return awaits_repair; }
};

/// `record` is nullopt if there is none of that name.
client_api::MaybeFailure read_record(client::Client& client, const std::string& name,
                                     std::optional<Record>& record);
/// For an agent that cannot read its name from the location, and looks for its `location`.
client_api::MaybeFailure list_records(client::Client& client, std::vector<Record>& records);

/// Creates the record if there is none, and sets `record` to its state afterwards.
client_api::MaybeFailure send_report(client::Client& client, const Report& report, Record& record);
/// Another agent has the turn, or the cluster has too many records to add one.
bool is_turn_taken(const client_api::Failure& failure);
/// The record expects another location id, until `backup forget` deletes it.
bool is_wrong_location(const client_api::Failure& failure);
/// The cluster is not in the epoch of the report.
bool is_wrong_epoch(const client_api::Failure& failure);
/// See Report::previous_head.
bool is_wrong_head(const client_api::Failure& failure);

/// Deletes the record if it has neither a location id nor a restore point. An agent calls this
/// for the name that it has guessed, when its location turns out to have another one.
client_api::MaybeFailure discard_unused_record(client::Client& client, const std::string& name);

// -- These need no turn, and create no record.

client_api::MaybeFailure request_base(client::Client& client, const std::string& name,
                                      Record& record);
/// Needs a record with Record::has_checks.
client_api::MaybeFailure request_point(client::Client& client, const std::string& name,
                                       Record& record);
/// Ends the report of lost history, and of damage that needs no new base.
client_api::MaybeFailure accept_loss(client::Client& client, const std::string& name,
                                     Record& record);
/// `error` is empty if the location is intact; with `needs_base`, it also requests a base.
/// An empty `location_id` is that of a location of 0.4.0.
client_api::MaybeFailure report_verification(client::Client& client, const std::string& name,
                                             const std::string& location_id,
                                             const std::string& error, bool needs_base = true);

/// After a full restore from the continuous backup at `source`: makes the lack of a backup degrade
/// the cluster's health, instead of being a notice.
client_api::MaybeFailure expect_backup(client::Client& client, const std::string& source);

}  // namespace multiraft::agent
