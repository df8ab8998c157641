#pragma once
// Writes the server's log: one event per line, with fields, as text for people or as JSON for
// programs. Thread-safe.

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>

#include "env/event_history.h"
#include "env/event_log.h"

namespace multiraft::server {

using env::Severity;
using LogField = env::EventField;

/// Call this once, before the first line. Lines go through a queue to a thread that writes to
/// standard error, so callers never wait for its reader. If the queue is full, lines are dropped
/// and counted.
void start_logging(std::string_view level, bool json);
/// Ignores events below the level. Control characters in values are escaped.
void log_event(Severity severity, std::string_view event,
               std::initializer_list<LogField> fields = {});
/// Passes the environment's events to log_event().
class ServerEventLog final : public env::EventLog {
 public:
  bool enabled(Severity severity) const override;
  void write(Severity severity, std::string_view text,
             std::span<const env::EventField> fields) override;
  void write_always(Severity severity, std::string_view text,
                    std::span<const env::EventField> fields) override;
};
/// The latest events of log_event(), without those for developers.
const env::EventHistory& event_history();
/// Call this before the process ends. Waits only briefly, in case the reader has stopped.
void flush_log();
uint64_t log_lines_lost();

}  // namespace multiraft::server
