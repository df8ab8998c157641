#include "backups.h"

#include <map>
#include <string>
#include <utility>

#include "admission/testing/callers.h"
#include "base/coverage.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"
#include "service/administration.h"

namespace multiraft::sim {

struct Backups::Save {
  SerialJudge::Backup backup;
  std::vector<kv::RangeCut> unread;
};

/// Only tasks of the keeper own it, so it ends with that process.
struct Backups::Reading {
  std::shared_ptr<Save> save;
  kv::RangeCut cut;
  service::BackupAnswer answer;
  std::string bytes{};
};

void Backups::schedule(uint64_t count, int64_t ns) {
  for (uint64_t i = 0; i < count; ++i) {
    machines_.later(static_cast<int64_t>(random_.below(static_cast<uint64_t>(ns))),
                    [this] { begin(); });
  }
}

bool Backups::save_one(int64_t limit_ns) {
  const size_t before = saved_.size();
  std::weak_ptr<Save> running;
  const auto is_saved = [&] {
    if (saved_.size() > before) return true;
    if (running.expired()) running = begin();
    return false;
  };
  return machines_.wait(is_saved, limit_ns);
}

std::weak_ptr<Backups::Save> Backups::begin() {
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return {};
  SimNode& asked = machines_.node(serving[random_.below(serving.size())]);
  const auto save = std::make_shared<Save>();
  save->backup.call_ns = machines_.now().ns;
  auto was_cut = [this, save](const keyspace::Routed<std::vector<kv::RangeCut>>& reply) {
    if (!reply.is_ok()) return fail(reply.error());
    save->unread = reply.value();
    fetch_next(save);
  };
  asked.post([&asked, done = if_alive(lifetime_, std::move(was_cut))](service::Service&) mutable {
    asked.router(0).cut(asked.router(0).local_caller(), std::move(done));
  });
  return save;
}

void Backups::fail(const service::Error& error) {
  machines_.say(0, "a backup fails: " + error.detail);
}

void Backups::fetch_next(const std::shared_ptr<Save>& save) {
  const kv::RangeCut cut = save->unread.back();
  save->unread.pop_back();
  SimNode& keeper = machines_.node(cut.node.value);
  if (!keeper.serves()) return;
  auto opened = [this, save, cut](service::Reply<service::BackupAnswer> reply) {
    if (!reply.is_ok()) return fail(reply.error());
    read(std::make_unique<Reading>(
        Reading{save, cut, std::get<service::BackupAnswer>(std::move(reply.result))}));
  };
  keeper.post([cut,
               done = if_alive(lifetime_, std::move(opened))](service::Service& service) mutable {
    service.administration().backup(
        admission::testing::new_caller(), cut.range, {cut.node, cut.view}, [] {}, std::move(done));
  });
}

void Backups::read(std::unique_ptr<Reading> reading) {
  using State = service::GroupBackup::State;
  std::string piece;
  const State state = reading->answer.backup->next(piece);
  if (state == State::kEnd) return restore(*reading);
  SimNode& keeper = machines_.node(reading->cut.node.value);
  if (state == State::kFailed || !keeper.serves()) return;
  reading->bytes += piece;
  keeper.host().executor(0).run_at(
      keeper.environment().clock().now() + env::kMillisecond,
      if_alive(lifetime_, [this, rest = std::move(reading)]() mutable { read(std::move(rest)); }));
}

void Backups::restore(Reading& reading) {
  std::map<std::string, ShownValue> content;
  kv::SnapshotDecoder decoder(reading.answer.index, reading.answer.term);
  Status restored = decoder.append(reading.bytes, [&](const kv::Record& record) {
    if (record.space == kv::Space::kTransactions) {
      return Status(StatusCode::kCorruption, "it has a row of a transaction");
    }
    if (record.space != kv::Space::kData) return Status::ok();
    const kv::StoredValue stored = kv::decode_stored(record.stored).value_or(kv::StoredValue());
    content[std::string(record.key)] = {std::string(stored.value), stored.revision};
    return Status::ok();
  });
  if (restored) restored = decoder.finish();
  if (!restored) return machines_.violate("WRONG: a backup is damaged: " + restored.to_string());
  const kv::RangeDescriptor& range = decoder.descriptor();
  if (range.start != reading.cut.start || range.end != reading.cut.end) {
    return machines_.violate("WRONG: a range of a backup has other borders than its cut");
  }
  const kv::Revision revision = range.revision_at(reading.answer.index);
  machines_.violate(
      machines_.agreement().key_space().shown(range.start, range.end, revision, content));
  SerialJudge::Backup& backup = reading.save->backup;
  backup.revisions[range.start] = revision;
  if (!reading.save->unread.empty()) return fetch_next(reading.save);
  if (backup.revisions.size() > 1) MR_COVERAGE("sim: backup of several ranges");
  saved_.push_back(backup);
}

}  // namespace multiraft::sim
