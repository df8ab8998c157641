#include "api/json_body.h"

#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <span>
#include <utility>

#include "base/base64.h"
#include "base/limits.h"
#include "base/typed_text.h"
#include "http/uri.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;
using Error = boost::system::error_code;
using JsonView = boost::json::string_view;

constexpr size_t kQuotedBytesMax = 40;
/// It exceeds what any field accepts, so that a longer list still gets the error of its field.
constexpr size_t kListedTextsMax = 256;

/// Text from a client, for use in a message: printable ASCII, of limited length.
std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  for (const char c : text.substr(0, kQuotedBytesMax)) {
    out.push_back(c >= ' ' && c < 0x7f && c != '"' && c != '\\' ? c : '?');
  }
  return out + (text.size() > kQuotedBytesMax ? "...\"" : "\"");
}

void append_up_to(std::string& out, JsonView text, size_t bytes_max) {
  out.append(text.data(), std::min(text.size(), bytes_max - std::min(bytes_max, out.size())));
}

/// A known field of an object. It has one of the five places for its value.
struct Field {
  std::string_view name;
  std::string_view type;  ///< For messages, like "a string".
  std::string* text = nullptr;
  uint64_t* number = nullptr;
  std::vector<NodeId>* nodes = nullptr;
  bool* flag = nullptr;
  bool required = true;
  bool seen = false;
  std::vector<std::string>* texts = nullptr;
  size_t text_bytes_max = limits::kValueBytesMax;  ///< The caller refuses a longer text.
};

/// Handles Boost.JSON's events for one flat object, without building a document. Contents of
/// unknown fields are skipped.
class ObjectHandler {
 public:
  static constexpr size_t max_object_size = static_cast<size_t>(-1);
  static constexpr size_t max_array_size = static_cast<size_t>(-1);
  static constexpr size_t max_key_size = static_cast<size_t>(-1);
  static constexpr size_t max_string_size = static_cast<size_t>(-1);

  explicit ObjectHandler(std::span<Field> fields) : fields_(fields) {}

  bool on_document_begin(Error&) { return true; }
  bool on_document_end(Error&) { return true; }

  bool on_object_begin(Error& error) {
    if (++depth_ == 1 || field_ == nullptr) return true;
    return wrong_type(error);
  }
  bool on_object_end(size_t, Error&) {
    --depth_;
    return true;
  }
  bool on_array_begin(Error& error) {
    if (depth_ == 0) return fail("the body is not a JSON object", error);
    ++depth_;
    if (field_ == nullptr) return true;
    return depth_ == 2 && (field_->nodes != nullptr || field_->texts != nullptr)
               ? true
               : wrong_type(error);
  }
  bool on_array_end(size_t, Error&) {
    --depth_;
    return true;
  }

  bool on_key_part(JsonView text, size_t, Error&) {
    if (depth_ == 1) append_up_to(key_, text, kQuotedBytesMax + 1);
    return true;
  }
  bool on_key(JsonView text, size_t size, Error& error) {
    if (!on_key_part(text, size, error)) return false;
    if (depth_ != 1) return true;
    const std::string key = std::exchange(key_, {});
    const auto found = std::ranges::find(fields_, std::string_view(key), &Field::name);
    field_ = found == fields_.end() ? nullptr : &*found;
    if (field_ == nullptr) {
      note_unknown(key);
      return true;
    }
    if (field_->seen) return fail("the field " + in_quotes(key) + " appears twice", error);
    field_->seen = true;
    return true;
  }

  bool on_string_part(JsonView text, size_t, Error& error) {
    if (depth_ == 0) return fail("the body is not a JSON object", error);
    if (field_ == nullptr) return true;
    const bool is_listed = depth_ == 2 && field_->texts != nullptr;
    if (!is_listed && (depth_ != 1 || field_->text == nullptr)) return wrong_type(error);
    // One byte above the limit is enough for the error.
    append_up_to(is_listed ? listed_ : *field_->text, text, field_->text_bytes_max + 1);
    return true;
  }
  bool on_string(JsonView text, size_t size, Error& error) {
    if (!on_string_part(text, size, error)) return false;
    if (field_ != nullptr && field_->texts != nullptr && field_->texts->size() < kListedTextsMax) {
      field_->texts->push_back(listed_);
    }
    listed_.clear();
    return true;
  }

  bool on_number_part(JsonView, Error&) { return true; }
  bool on_int64(int64_t number, JsonView, Error& error) {
    // The parser uses this call for all numbers that fit, also for positive ones.
    if (number < 0) return on_other(error);
    return on_uint64(static_cast<uint64_t>(number), {}, error);
  }
  bool on_uint64(uint64_t number, JsonView, Error& error) {
    if (depth_ == 0) return fail("the body is not a JSON object", error);
    if (field_ == nullptr) return true;
    if (depth_ == 1 && field_->number != nullptr) {
      *field_->number = number;
      return true;
    }
    if (depth_ != 2 || field_->nodes == nullptr) return wrong_type(error);
    // Within the list of nodes. One node above the limit is enough for the error.
    if (field_->nodes->size() <= limits::kGroupMembersMax) field_->nodes->push_back(NodeId(number));
    return true;
  }
  bool on_double(double, JsonView, Error& error) { return on_other(error); }
  bool on_bool(bool value, Error& error) {
    if (depth_ != 1 || field_ == nullptr || field_->flag == nullptr) return on_other(error);
    *field_->flag = value;
    return true;
  }
  bool on_null(Error& error) { return on_other(error); }
  bool on_comment_part(JsonView, Error&) { return true; }
  bool on_comment(JsonView, Error&) { return true; }

  std::string message;
  std::optional<std::string> unknown;  ///< The first unknown field.
  std::string near_miss;               ///< One that differs from a known field only in its case.

 private:
  void note_unknown(const std::string& name) {
    if (!unknown) unknown = name;
    for (const Field& field : fields_) {
      if (http::equals_ignoring_case(name, field.name)) near_miss = name;
    }
  }
  bool on_other(Error& error) {
    if (depth_ == 0) return fail("the body is not a JSON object", error);
    return field_ == nullptr ? true : wrong_type(error);
  }
  bool wrong_type(Error& error) {
    return fail("the field " + in_quotes(field_->name) + " is not " + std::string(field_->type),
                error);
  }
  bool fail(std::string why, Error& error) {
    message = std::move(why);
    error = json::error::syntax;
    return false;
  }

  const std::span<Field> fields_;
  Field* field_ = nullptr;  ///< Null: an unknown one.
  std::string key_;
  std::string listed_;  ///< The current item of Field::texts.
  int depth_ = 0;
};

/// `advice` follows the refusal of an unknown field.
std::string parse_flat_object(std::string_view body, std::span<Field> fields,
                              std::string_view advice = {}) {
  const Result<std::string_view> unmarked = without_byte_order_mark(body);
  if (!unmarked) return "the body is not valid JSON: " + unmarked.status().message();
  const std::string_view text = *unmarked;
  if (text.empty()) return "the body is empty; it must be a JSON object";
  json::basic_parser<ObjectHandler> parser(json::parse_options(), fields);
  Error error;
  const size_t used = parser.write_some(false, text.data(), text.size(), error);
  const ObjectHandler& found = parser.handler();
  if (!found.message.empty()) return found.message;
  if (error == json::error::too_deep) return "the body is nested too deeply";
  if (error) {
    return "the body is not valid JSON: " + error.message() + " near byte " + std::to_string(used);
  }
  const size_t rest = text.find_first_not_of(" \t\r\n", used);
  if (rest != std::string_view::npos) {
    return "unexpected text after the JSON object, at byte " + std::to_string(rest);
  }
  for (const Field& field : fields) {
    if (!field.required || field.seen) continue;
    std::string why = "the field " + in_quotes(field.name) + " is missing";
    if (found.near_miss.empty()) return why;
    return why + " (the body has " + in_quotes(found.near_miss) + "; case matters)";
  }
  if (!found.unknown) return {};
  return "the field " + in_quotes(*found.unknown) + " is not known" + std::string(advice);
}

/// The first of the fields is the id of a node.
std::string parse_object_with_id(std::string_view body, std::span<Field> fields) {
  std::string wrong = parse_flat_object(body, fields);
  const uint64_t id = *fields[0].number;
  if (!wrong.empty() || !fields[0].seen || (id >= 1 && id <= limits::kNodeIdMax)) return wrong;
  return "the field \"id\" is not from 1 to " + std::to_string(limits::kNodeIdMax);
}

/// `plain` and `encoded` are the two spellings of one key, which share their text.
std::string take_key_field(const Field& plain, const Field& encoded,
                           std::optional<std::string>& key) {
  key.reset();
  if (plain.seen && encoded.seen) {
    return in_quotes(plain.name) + " and " + in_quotes(encoded.name) +
           " mean the same: send only one of them";
  }
  if (plain.seen) key = std::move(*plain.text);
  if (encoded.seen) key = decode_base64(*encoded.text);
  return key || !encoded.seen ? "" : "the field " + in_quotes(encoded.name) + " is not base64";
}

Field optional_text(std::string_view name, std::string& text) {
  return {.name = name, .type = "a string", .text = &text, .required = false};
}

/// Only the size of the body limits a position.
Field position_field(std::string& position, std::string_view body) {
  Field field = optional_text("position", position);
  field.text_bytes_max = body.size();
  return field;
}

Field optional_flag(std::string_view name, bool& flag) {
  return {.name = name, .type = "true or false", .flag = &flag, .required = false};
}

Field optional_texts(std::string_view name, std::vector<std::string>& texts) {
  return {.name = name, .type = "a list of strings", .required = false, .texts = &texts};
}

/// Parses an object that may have a span and the fields `others`.
std::string parse_object_with_span(std::string_view body, SpanFields& span,
                                   std::span<Field> others) {
  std::string prefix, start, end;
  std::vector<Field> fields = {
      optional_text("prefix", prefix), optional_text("prefix_base64", prefix),
      optional_text("start", start),   optional_text("start_base64", start),
      optional_text("end", end),       optional_text("end_base64", end)};
  const auto first_other = fields.insert(fields.end(), others.begin(), others.end());
  std::string wrong = parse_flat_object(body, fields);
  if (wrong.empty()) wrong = take_key_field(fields[0], fields[1], span.prefix);
  if (wrong.empty()) wrong = take_key_field(fields[2], fields[3], span.start);
  if (wrong.empty()) wrong = take_key_field(fields[4], fields[5], span.end);
  std::copy(first_other, fields.end(), others.begin());
  return wrong;
}

Field ttl_field(uint64_t& seconds) {
  return {
      .name = "ttl", .type = "a whole number of seconds", .number = &seconds, .required = false};
}

std::string_view object_or_empty(std::string_view body) { return body.empty() ? "{}" : body; }

}  // namespace

std::string parse_put_body(std::string_view text, PutBody& out) {
  out.key.clear();
  out.value.clear();
  Field fields[] = {{"Key", "a string", &out.key}, {"Value", "a string", &out.value}};
  return parse_flat_object(
      text, fields,
      ": this body has only \"Key\" and \"Value\". Give a time to live as ?ttl=SECONDS, and a "
      "condition in the header If-Match or If-None-Match");
}

std::string parse_new_group_body(std::string_view text, NewGroupBody& out) {
  std::string join_address;
  out.nodes.clear();
  Field fields[] = {
      {.name = "GroupID", .type = "a whole number, 1 or more", .number = &out.group.value},
      {.name = "IDs", .type = "a list of node ids", .nodes = &out.nodes},
      {.name = "JoinAddr", .type = "a string", .text = &join_address, .required = false}};
  std::string wrong =
      parse_flat_object(text, fields, ": for other settings of a group, use POST /v1/groups");
  if (!wrong.empty()) return wrong;
  if (!out.group) return "the field \"GroupID\" is 0, which is the cluster's own registry";
  if (out.nodes.empty()) return "the field \"IDs\" is empty; a group needs at least one node";
  if (out.nodes.size() > limits::kGroupMembersMax) {
    return "the field \"IDs\" has more than " + std::to_string(limits::kGroupMembersMax) + " nodes";
  }
  std::sort(out.nodes.begin(), out.nodes.end());
  if (out.nodes.front().value == 0 || out.nodes.back().value > limits::kNodeIdMax) {
    return "the field \"IDs\" has an id that is not from 1 to " +
           std::to_string(limits::kNodeIdMax);
  }
  if (std::adjacent_find(out.nodes.begin(), out.nodes.end()) != out.nodes.end()) {
    return "the field \"IDs\" has a node twice";
  }
  return {};
}

std::string parse_member_body(std::string_view text, MemberBody& out) {
  std::string type;
  Field fields[] = {
      {.name = "id", .type = "a node id", .number = &out.node.value},
      {.name = "type", .type = "\"voter\" or \"learner\"", .text = &type, .required = false}};
  if (std::string wrong = parse_object_with_id(text, fields); !wrong.empty()) return wrong;
  if (fields[1].seen && type != "voter" && type != "learner") {
    return "the field \"type\" is neither \"voter\" nor \"learner\"";
  }
  out.voter = type != "learner";
  return {};
}

std::string parse_leader_body(std::string_view text, NodeId& node) {
  node = NodeId();
  if (text.empty()) return {};
  Field fields[] = {{.name = "id", .type = "a node id", .number = &node.value, .required = false}};
  return parse_object_with_id(text, fields);
}

std::string parse_snapshot_body(std::string_view text, SnapshotBody& out) {
  uint64_t seconds = 0;
  Field ttl = ttl_field(seconds);
  std::string wrong = parse_object_with_span(object_or_empty(text), out.span, {&ttl, 1});
  out.ttl_seconds = ttl.seen ? std::optional(seconds) : std::nullopt;
  return wrong;
}

std::string parse_renewal_body(std::string_view text, std::optional<uint64_t>& ttl_seconds) {
  uint64_t seconds = 0;
  Field fields[] = {ttl_field(seconds)};
  std::string wrong = parse_flat_object(object_or_empty(text), fields);
  ttl_seconds = fields[0].seen ? std::optional(seconds) : std::nullopt;
  return wrong;
}

std::string parse_feed_body(std::string_view text, FeedBody& out) {
  out.user.clear();
  out.parts.clear();
  bool compact = false;
  Field fields[] = {optional_text("user", out.user), optional_flag("compact", compact),
                    optional_texts("parts", out.parts), optional_texts("parts_base64", out.parts)};
  std::string wrong = parse_object_with_span(object_or_empty(text), out.span, fields);
  out.compact = fields[1].seen ? std::optional(compact) : std::nullopt;
  if (!wrong.empty() || !fields[3].seen) return wrong;
  if (fields[2].seen) return R"("parts" and "parts_base64" mean the same: send only one of them)";
  for (std::string& key : out.parts) {
    std::optional<std::string> decoded = decode_base64(key);
    if (!decoded) return R"(an item of the field "parts_base64" is not base64)";
    key = std::move(*decoded);
  }
  return {};
}

std::string parse_new_fence_body(std::string_view text, FenceBody& out) {
  out = {};
  std::string note;
  Field fields[] = {{"holder", "a string", &out.holder}, optional_text("note", note)};
  std::string wrong = parse_object_with_span(text, out.span, fields);
  if (fields[1].seen) out.note = std::move(note);
  return wrong;
}

std::string parse_fence_change_body(std::string_view text, FenceBody& out) {
  out = {};
  std::string note, phase;
  Field fields[] = {{"holder", "a string", &out.holder},
                    optional_text("note", note),
                    optional_text("phase", phase),
                    optional_text("replaces", out.replaces)};
  std::string wrong = parse_flat_object(text, fields);
  if (fields[1].seen) out.note = std::move(note);
  out.refuses_reads = phase == "all";
  if (!wrong.empty() || !fields[2].seen || out.refuses_reads || phase == "writes") return wrong;
  return R"(the field "phase" is neither "writes" nor "all")";
}

std::string parse_consumer_body(std::string_view text, ConsumerCall call, ConsumerBody& out) {
  out = {};
  std::vector<Field> fields = {position_field(out.position, text),
                               call == ConsumerCall::kOpen
                                   ? optional_flag("take_over", out.takes_over)
                                   : optional_text("session", out.session)};
  if (call == ConsumerCall::kOpen) fields.push_back(optional_text("instance", out.instance));
  if (call == ConsumerCall::kRead) {
    fields.push_back(optional_text("checkpoint", out.checkpoint));
    fields.push_back(optional_flag("idle", out.reports_idle));
  }
  uint64_t part = 0;
  fields.push_back(
      {.name = "part", .type = "a whole number, 0 or more", .number = &part, .required = false});
  std::string wrong = parse_flat_object(object_or_empty(text), fields);
  if (fields.back().seen) out.part = static_cast<uint32_t>(std::min<uint64_t>(part, UINT32_MAX));
  // A client that has lost its position by mistake must not silently start again.
  for (const Field& field : fields) {
    if (wrong.empty() && field.seen && field.text != nullptr && field.text->empty()) {
      wrong = "the field " + in_quotes(field.name) + " is empty";
    }
  }
  return wrong;
}

std::string parse_position_body(std::string_view text, std::string& position) {
  position.clear();
  Field fields[] = {position_field(position, text)};
  std::string wrong = parse_flat_object(object_or_empty(text), fields);
  // A client that has lost its position by mistake must not silently skip changes.
  if (wrong.empty() && fields[0].seen && position.empty()) return "the field \"position\" is empty";
  return wrong;
}

}  // namespace multiraft::api
