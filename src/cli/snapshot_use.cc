#include "cli/snapshot_use.h"

#include <cstdio>
#include <utility>

#include "base/base64.h"
#include "responses/history.h"

namespace multiraft::cli {

Result<KeySpan> span_in(const Arguments& arguments) {
  if (!arguments.has("start") && !arguments.has("end")) {
    return KeySpan::with_prefix(arguments.text("PREFIX"));
  }
  if (arguments.has("PREFIX")) {
    return Status(StatusCode::kInvalidArgument, "give either a prefix or --start and --end");
  }
  return KeySpan{arguments.text("start"), arguments.text("end")};
}

TypedAnswer<responses::KeyPage> read_key_page(Session& session,
                                              client_api::Call<responses::KeyPage> scan) {
  auto page = session.call(std::move(scan));
  if (page && !page->items)
    page.exit = session.fail(Exit::kFailure, "the response is not a page of keys");
  return page;
}

bool explain_wildcard(Session& session, const std::string& prefix) {
  if (!prefix.ends_with('*')) return false;
  const auto page = session.peek(client_api::scan_keys(session.group())
                                     .with_parameter("limit", "1")
                                     .with_parameter("keys_only", "true")
                                     .with_key("prefix", prefix));
  if (!page->items || !page->items->empty() || page->next_page_token) return false;
  session.complain("no key begins with \"" + printable(prefix) +
                   "\": the * is part of the prefix, and is no wildcard. For all keys that begin "
                   "with the text before it, leave it out");
  return true;
}

json::value with_keys_text(json::value item) {
  if (!item.is_object()) return item;
  const auto span = responses::from_json<responses::SpanFields>(item);
  const std::string prefix = span.prefix.value_or("");
  const std::string start = span.start.value_or("");
  const std::string end = span.end.value_or("");
  std::string keys = prefix + "*";
  if (prefix.empty() && !(start + end).empty()) keys = "[" + start + ", " + end + ")";
  item.as_object()["keys"] = keys;
  return item;
}

bool looks_like_snapshot_id(std::string_view text) {
  constexpr size_t kIdBytesMin = 21;
  const std::string bytes = decode_base64(text).value_or("");
  // After the version and two numbers come the sizes of the span, which are far below 2^13.
  return bytes.size() >= kIdBytesMin && bytes[0] == 1 && static_cast<uint8_t>(bytes[18]) < 32 &&
         static_cast<uint8_t>(bytes[20]) < 32;
}

bool require_sharded_keyspace(Session& session, const std::string& what) {
  if (session.options().group.empty()) return true;
  session.complain(what + " needs the sharded keyspace: leave out --group, and unset " +
                   "MULTIRAFTCTL_GROUP");
  return false;
}

backup::SnapshotOptions snapshot_options(const Session& session, bool is_backup) {
  return {.patience_ns = session.options().client.timeout_ms * env::kMillisecond,
          .is_backup = is_backup};
}

Exit explain_failure(Session& session, client_api::Failure failure) {
  session.show_progress("");
  const StatusCode code = failure.status().code();
  const bool is_from_client = code == StatusCode::kUnavailable || code == StatusCode::kWrongNode ||
                              code == StatusCode::kUnknownOutcome ||
                              code == StatusCode::kUnsupported;
  if (!failure && !is_from_client) return session.fail(Exit::kFailure, failure.status().message());
  const Answer answer = session.judge(std::move(failure));
  if (!answer) return answer.exit;
  return session.fail(Exit::kFailure, client_api::status_of(answer.response).message());
}

CommandSnapshots::CommandSnapshots(Session& session, bool is_backup)
    : holder_(session.another_client(), session.environment(),
              snapshot_options(session, is_backup)),
      cleanup_(session.environment(), [this] {
        holder_.close();
        // Session::complain() would wait for this function.
        if (const char* const text = last_words_) std::fprintf(stderr, "multiraftctl: %s\n", text);
      }) {}

}  // namespace multiraft::cli
