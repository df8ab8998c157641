#include "cli/key_watch_command.h"

#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "cli/change_printer.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "client/api/keys.h"
#include "client/core/resume_point.h"
#include "client/event_stream.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

using client::ServerEvent;
using client_api::add_parameter;
using client_api::Call;

void print_event(Session& session, const ServerEvent& event) {
  const json::value data = parse_json(event.data);
  if (!data.is_object()) return;
  if (session.shows_tables()) {
    const auto change = responses::from_json<responses::Change>(data);
    session.write(event.name + "\t" + printable(change.key) + "\t" +
                  printable(change.value.value_or("")) + "\n");
  } else {
    json::object line = data.as_object();
    line["event"] = event.name;
    line["index"] = event.id;
    session.show_item(line);
  }
  session.flush();
}

/// Only the last change of an index has the index as its id, but all have it as their etag.
ServerEvent with_own_index(ServerEvent event) {
  const auto change = responses::from_text<responses::Change>(event.data);
  // Except the values of transactions across ranges, which name their index.
  const uint64_t index = change.index.value_or(change.etag);
  if (index != 0) event.id = std::to_string(index);
  return event;
}

/// Where a watch continues. Several changes can have the same index, and a stream can break between
/// them. Such an index is requested again, and the changes that were printed are skipped.
class WatchPosition {
 public:
  explicit WatchPosition(std::optional<uint64_t> from) : index_(from) {}

  /// Begins a new stream. Returns the index after which it must start, if that is known.
  std::optional<uint64_t> resume() {
    received_ = 0;
    return printed_ > 0 ? std::optional<uint64_t>(*index_ - 1) : index_;
  }
  /// True if the event is a change that has not been printed yet.
  bool take(const ServerEvent& event) {
    if (event.name == "lagging") end_in_order();
    const std::optional<uint64_t> index = parse_number(event.id);
    if (!index || index < index_) return false;  // Progress of a member that is behind.
    const bool is_progress = event.name == "progress";
    if (index != index_ || is_progress) printed_ = received_ = 0;
    index_ = index;
    if (is_progress || ++received_ <= printed_) return false;
    ++printed_;
    return true;
  }
  /// The server has ended the stream, which it never does in the middle of an index.
  void end_in_order() {
    if (received_ > 0) printed_ = received_ = 0;
  }
  bool is_known() const { return index_.has_value(); }

 private:
  std::optional<uint64_t> index_;
  uint64_t printed_ = 0;   ///< Changes of `index_`; 0 if it is known to be complete.
  uint64_t received_ = 0;  ///< Changes of `index_` in the current stream.
};

/// Only the consumer of the output can replace what it has derived from the lost history.
Exit end_watch(Session& session, Result<client::Response> response, bool has_begun) {
  const Answer answer = session.judge(std::move(response));
  if (has_begun && (answer.is_other_cluster || answer.response.status == 410)) {
    session.complain(
        "the watch cannot continue, and the changes that it has printed may be incomplete or "
        "undone: start a new watch, and then scan the keys");
  }
  return answer.exit;
}

Exit watch_with_checkpoints(Session& session, const Arguments& arguments) {
  if (!require_sharded_keyspace(session, "a watch with checkpoints")) return Exit::kUsage;
  ChangePrinter printer(session);
  if (const Status opened = printer.open(arguments); !opened) {
    return session.refuse_usage(opened.message());
  }
  session.spread_load();
  client_api::Failure end =
      backup::read_changes(session.client(), session.environment(),
                           {KeySpan::with_prefix(arguments.text("PREFIX")),
                            printer.first_position(), printer.checkpoint_ns()},
                           printer);
  const bool is_gone = client_api::is_history_gone(end);
  const Exit exit = explain_failure(session, std::move(end));
  if (is_gone) {
    session.complain(
        "the watch cannot continue: begin again without a position, and scan the keys. A feed "
        "keeps changes for longer; see `multiraftctl help feed`");
  }
  return exit;
}

/// Runs until interrupted. If the stream breaks it continues at the same place, on any server.
Exit run_watch(Session& session, const Arguments& arguments) {
  constexpr std::chrono::milliseconds kPause(200);
  if (arguments.has("checkpoint") || arguments.has("position") || arguments.has("position-file")) {
    return watch_with_checkpoints(session, arguments);
  }
  Call<> watch =
      client_api::watch_keys(session.group()).with_key("prefix", arguments.text("PREFIX"));
  const std::optional<uint64_t> from = parse_number(arguments.text("from-index"));
  if (arguments.has("from-index") && !from)
    return session.refuse_usage("--from-index must be a number");
  if (from) add_parameter(watch.request, "from_index", std::to_string(*from));
  WatchPosition position(from);
  // Replaces `position` once the keys are in several ranges.
  client_core::ResumePoint<ServerEvent, std::string> merged;
  std::string history;  // To which the position belongs.
  bool has_begun = false;
  bool is_outage_reported = false;
  session.spread_load();
  for (;;) {
    client::Request request = watch.request;
    if (!merged.position().empty()) {
      request.fields.push_back({"Last-Event-ID", merged.position()});
    } else if (const auto after = position.resume(); after && has_begun) {
      request.fields.push_back({"Last-Event-ID", std::to_string(*after)});
    }
    if (!request.fields.empty() && !history.empty()) {
      request.fields.push_back({"Multiraft-History", history});
    }
    std::string stream_history;
    request.on_stream = [&stream_history](const client::Response& head) {
      stream_history = head.field("Multiraft-History");
    };
    merged.rewind();
    const char* excess = nullptr;
    client::EventStream events([&](const ServerEvent& event) {
      if (excess != nullptr) return;
      has_begun = true;
      is_outage_reported = false;
      if (!event.id.empty() && !stream_history.empty()) history = stream_history;
      if (event.id.empty() && (event.name == "put" || event.name == "delete")) {
        if (!merged.hold(event, event.data.size())) excess = client_core::kTooManyHeldChanges;
      } else if (!event.id.empty() && !parse_number(event.id)) {
        for (const ServerEvent& change : merged.advance(event.id)) print_event(session, change);
      } else if (const ServerEvent indexed = with_own_index(event); position.take(indexed)) {
        print_event(session, indexed);
      }
    });
    auto response = session.client().call(std::move(request), [&](std::string_view bytes) {
      if (!events.feed(bytes)) excess = client::kEventIsTooLarge;
      return excess == nullptr;
    });
    if (excess != nullptr) return session.fail(Exit::kFailure, excess);
    if (!is_stream(response)) {
      const bool can_resume = position.is_known() || !merged.position().empty();
      const bool waits = (response ? has_begun : can_resume) && client_api::is_temporary(response);
      if (!waits) return end_watch(session, std::move(response), has_begun);
      if (!std::exchange(is_outage_reported, true)) session.report_outage(response);
      std::this_thread::sleep_for(kPause);
      continue;
    }
    // Only with chunks can the end of a stream be distinguished from a broken connection.
    if (response->field("Transfer-Encoding") == "chunked") position.end_in_order();
    std::this_thread::sleep_for(kPause);
  }
}

}  // namespace

Command key_watch_command() {
  return {"watch",
          "Prints changes as they happen.",
          {{"PREFIX", "only keys with this prefix", false}},
          {{"from-index", "N", "begin with the changes after this index"},
           kCheckpointOption,
           kPositionOption,
           kPositionFileOption},
          run_watch,
          kShowsGroup,
          {excludes("from-index", {"checkpoint", "position", "position-file"},
                    "a watch with checkpoints continues at a --position"),
           excludes("position", {"position-file"})}};
}

}  // namespace multiraft::cli
