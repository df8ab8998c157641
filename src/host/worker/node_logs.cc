#include "host/worker/node_logs.h"

#include <algorithm>
#include <utility>

#include "host/worker/worker_count.h"

namespace multiraft::host {
namespace {

/// Eight reads of a MiB at a time use up the bandwidth of a disk.
constexpr uint32_t kLogConcurrencyMax = 4;

}  // namespace

Status NodeLogs::open(env::SharedThreads& threads) {
  logs_.resize(options_.logs);
  recovered_sequences_.resize(options_.logs);
  for (uint32_t i = 0; i < options_.logs; ++i) {
    logs_[i].owner = &threads.executor(options_.shares_log() ? options_.workers : i);
    logs_[i].owner->post([this, i] { open_log(i); });
  }
  for (const Opened& opened : logs_) opened.owner->run_and_wait([] {});
  for (const Opened& opened : logs_) MR_RETURN_IF_ERROR(opened.status);
  for (uint32_t i = 0; i < options_.workers; ++i) {
    const Opened& opened = logs_[options_.log_of(i)];
    views_.push_back(std::make_unique<WorkerLog>(
        *opened.log, *opened.owner, threads.executor(i),
        [this, i](GroupId group) { return worker_of_group(group, options_.workers) == i; }));
  }
  return Status::ok();
}

void NodeLogs::open_log(uint32_t index) {
  const uint32_t sharers = options_.workers_per_log();
  log::LogOptions options;
  options.directory = log_directory_of(options_.state_dir, index);
  options.writer = options_.log_writer;
  options.segment_bytes = options_.log_segment_bytes;
  options.segments_kept = options_.log_segments_kept * sharers;
  options.spares_max = options_.log_spares_max * sharers;
  options.cache_bytes = options_.worker_log_cache_bytes() * sharers;
  options.concurrency = std::min(sharers, kLogConcurrencyMax);
  options.thread_name = "log-" + std::to_string(index);
  Opened& opened = logs_[index];
  auto log = log::Log::open(options, env_, *opened.owner, [this](const Status& status) {
    if (!has_failed_.exchange(true)) listener_.on_fatal(status);
  });
  opened.status = log.status();
  if (!log) return;
  opened.log = std::move(*log);
  opened.log->notify_when_read(
      [this](GroupId group) { views_[worker_of_group(group, options_.workers)]->on_read(group); });
  opened.had_groups = !opened.log->groups().empty();
  recovered_sequences_[index] = opened.log->durable_sequence();
  warn_of(options.directory, opened.log->stats());
}

void NodeLogs::warn_of(const std::string& directory, const log::LogStats& stats) {
  const auto warn = [&](const std::string& text) {
    listener_.log(raft::LogLevel::kWarn, directory + ": " + text);
  };
  if (stats.torn_bytes_cut > 0) {
    warn("removed an incomplete write of " + std::to_string(stats.torn_bytes_cut) +
         " bytes at offset " + std::to_string(stats.torn_offset) + " of " + stats.torn_file +
         ": the process ended while it was being written, so it was never confirmed to anybody");
  }
  if (!stats.writer_note.empty()) {
    warn("using pwrite and fdatasync, because io_uring does not work: " + stats.writer_note);
  }
}

void NodeLogs::close() {
  for (const Opened& opened : logs_) {
    if (opened.log) opened.owner->run_and_wait([&] { opened.log->close(); });
  }
}

}  // namespace multiraft::host
