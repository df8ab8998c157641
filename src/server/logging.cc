#include "server/logging.h"

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <mutex>

#include "env/clock.h"
#include "env/posix/line_writer.h"

namespace multiraft::server {
namespace {

/// Enough time for a reader of standard error to receive the last lines.
constexpr int64_t kFlushNs = 200 * env::kMillisecond;

std::atomic<bool> g_json{false};
/// The logger itself passes every line, so that write_always() can bypass this level.
std::atomic<spdlog::level::level_enum> g_level{spdlog::level::info};
/// Never destroyed, because threads may log until the process ends.
env::LineWriter* g_writer = nullptr;

/// Never destroyed either.
env::EventHistory& history() {
  static auto* const kept = new env::EventHistory();
  return *kept;
}

void add_to_history(Severity severity, std::string_view text, std::span<const LogField> fields) {
  if (severity < Severity::kInfo) return;
  const auto now = spdlog::log_clock::now().time_since_epoch();
  history().add(std::chrono::duration_cast<std::chrono::milliseconds>(now).count(), severity, text,
                fields);
}

class QueueSink final : public spdlog::sinks::base_sink<std::mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t text;
    formatter_->format(message, text);
    g_writer->write(std::string(text.data(), text.size()));
  }
  void flush_() override {}
};

spdlog::level::level_enum to_spdlog(Severity severity) {
  switch (severity) {
    case Severity::kDebug:
      return spdlog::level::debug;
    case Severity::kInfo:
      return spdlog::level::info;
    case Severity::kWarn:
      return spdlog::level::warn;
    case Severity::kError:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

void append_escaped(std::string& out, std::string_view text) {
  for (char c : text) {
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      char buffer[8];
      std::snprintf(buffer, sizeof buffer, "\\u%04x", static_cast<unsigned>(c));
      out += buffer;
    } else {
      out += c;
    }
  }
}

bool needs_quotes(std::string_view value) {
  return value.empty() || value.find_first_of(" \"\\=\n\t") != std::string_view::npos;
}

std::string as_json(std::string_view event, std::span<const LogField> fields) {
  std::string out = "\"event\":\"";
  append_escaped(out, event);
  out += '"';
  for (const LogField& field : fields) {
    out += ",\"";
    append_escaped(out, field.name);
    out += "\":\"";
    append_escaped(out, field.value);
    out += '"';
  }
  return out;
}

std::string as_text(std::string_view event, std::span<const LogField> fields) {
  std::string out;
  append_escaped(out, event);
  for (const LogField& field : fields) {
    out += ' ';
    append_escaped(out, field.name);
    out += '=';
    const bool quoted = needs_quotes(field.value);
    if (quoted) out += '"';
    append_escaped(out, field.value);
    if (quoted) out += '"';
  }
  return out;
}

/// Formatted by hand, because the writer's thread makes this line while the queue is full.
std::string lost_line(uint64_t lost) {
  const std::string count = std::to_string(lost);
  if (g_json) {
    return R"({"level":"warning","event":"log lines lost","lines":")" + count + "\"}\n";
  }
  return "warning log lines lost lines=" + count + "\n";
}

}  // namespace

void start_logging(std::string_view level, bool json) {
  g_json = json;
  if (g_writer == nullptr) {
    g_writer = new env::LineWriter({.lost_line = lost_line});
  }
  auto logger = std::make_shared<spdlog::logger>("multiraft", std::make_shared<QueueSink>());
  logger->set_pattern(json ? "{\"time\":\"%Y-%m-%dT%H:%M:%S.%fZ\",\"level\":\"%l\",%v}"
                           : "%Y-%m-%dT%H:%M:%S.%eZ %l %v",
                      spdlog::pattern_time_type::utc);
  logger->set_level(spdlog::level::trace);
  g_level = spdlog::level::from_str(std::string(level));
  spdlog::set_default_logger(std::move(logger));
}

void log_event(Severity severity, std::string_view event, std::initializer_list<LogField> fields) {
  ServerEventLog().write(severity, event, fields);
}

bool ServerEventLog::enabled(Severity severity) const {
  return to_spdlog(severity) >= g_level.load(std::memory_order_relaxed);
}

void ServerEventLog::write(Severity severity, std::string_view text,
                           std::span<const env::EventField> fields) {
  if (enabled(severity)) return write_always(severity, text, fields);
  add_to_history(severity, text, fields);
}

void ServerEventLog::write_always(Severity severity, std::string_view text,
                                  std::span<const env::EventField> fields) {
  add_to_history(severity, text, fields);
  spdlog::default_logger_raw()->log(to_spdlog(severity), "{}",
                                    g_json ? as_json(text, fields) : as_text(text, fields));
}

const env::EventHistory& event_history() { return history(); }

void flush_log() {
  if (g_writer != nullptr) (void)g_writer->flush(kFlushNs);
}

uint64_t log_lines_lost() { return g_writer != nullptr ? g_writer->lost() : 0; }

}  // namespace multiraft::server
