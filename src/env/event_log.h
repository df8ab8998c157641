#pragma once
// What a process reports to its operator: elections, refusals, warnings, errors.

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

namespace multiraft::env {

enum class Severity : uint8_t {
  kDebug,  ///< For developers.
  kInfo,   ///< Normal but rare: an election, a node that joined.
  kWarn,   ///< Still works, but the operator may need to act.
  kError,  ///< The process, or a part of it, does not work.
};

struct EventField {
  std::string_view name;
  std::string value;
};

/// One per process; see Environment. Thread-safe. Never blocks: if necessary, events are
/// lost.
class EventLog {
 public:
  virtual ~EventLog() = default;

  /// If false, write() would ignore an event of this severity, so callers can skip making the text.
  virtual bool enabled(Severity severity) const = 0;
  /// `text` is a short phrase without a full stop. It is the same each time, so that operators can
  /// search for it. Everything variable belongs into `fields`.
  virtual void write(Severity severity, std::string_view text,
                     std::span<const EventField> fields) = 0;
  /// As write(), for an event that the log level must not suppress, such as an audit line.
  virtual void write_always(Severity severity, std::string_view text,
                            std::span<const EventField> fields) {
    write(severity, text, fields);
  }

  void log(Severity severity, std::string_view text,
           std::initializer_list<EventField> fields = {}) {
    write(severity, text, fields);
  }
  void info(std::string_view text, std::initializer_list<EventField> fields = {}) {
    write(Severity::kInfo, text, fields);
  }
  void warn(std::string_view text, std::initializer_list<EventField> fields = {}) {
    write(Severity::kWarn, text, fields);
  }
  void error(std::string_view text, std::initializer_list<EventField> fields = {}) {
    write(Severity::kError, text, fields);
  }
};

/// For programs without an operator.
class NoEventLog final : public EventLog {
 public:
  bool enabled(Severity) const override { return false; }
  void write(Severity, std::string_view, std::span<const EventField>) override {}
};

}  // namespace multiraft::env
