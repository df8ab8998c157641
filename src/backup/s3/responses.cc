#include "backup/s3/responses.h"

#include <absl/functional/function_ref.h>
#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <absl/time/time.h>
#include <expat.h>

#include <algorithm>
#include <climits>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kElementPathBytesMax = 1024;
constexpr size_t kQuotedBytesMax = 300;

/// Receives each element at its end, with a path such as "/ListBucketResult/Contents/Key".
using ElementSink = absl::FunctionRef<void(std::string_view path, const std::string& text)>;

struct XmlWalk {
  XML_Parser parser;
  ElementSink sink;
  std::string path{};
  std::string text{};
};

void start_element(void* data, const XML_Char* name, const XML_Char** /*attributes*/) {
  XmlWalk& walk = *static_cast<XmlWalk*>(data);
  const std::string_view qualified(name);
  const size_t colon = qualified.rfind(':');
  walk.path.append("/").append(qualified.substr(colon == std::string_view::npos ? 0 : colon + 1));
  walk.text.clear();
  if (walk.path.size() > kElementPathBytesMax) XML_StopParser(walk.parser, XML_FALSE);
}

void end_element(void* data, const XML_Char* /*name*/) {
  XmlWalk& walk = *static_cast<XmlWalk*>(data);
  walk.sink(walk.path, walk.text);
  walk.text.clear();
  walk.path.resize(walk.path.rfind('/'));
}

void add_text(void* data, const XML_Char* text, int size) {
  static_cast<XmlWalk*>(data)->text.append(text, static_cast<size_t>(size));
}

/// S3 sends no document type, and its entities could expand to any size.
void refuse_document_type(void* data, const XML_Char* /*name*/, const XML_Char* /*system*/,
                          const XML_Char* /*public_id*/, int /*has_subset*/) {
  XML_StopParser(static_cast<XmlWalk*>(data)->parser, XML_FALSE);
}

/// Returns false unless `body` is a complete document.
bool walk_xml(std::string_view body, ElementSink sink) {
  // S3 may send white space to keep the connection open before it knows the result.
  const size_t begin = body.find_first_not_of(" \t\r\n");
  if (begin == std::string_view::npos || body.size() > INT_MAX) return false;
  body.remove_prefix(begin);
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate(nullptr), XML_ParserFree);
  MR_ASSERT(parser != nullptr);
  XmlWalk walk{parser.get(), sink};
  XML_SetUserData(walk.parser, &walk);
  XML_SetElementHandler(walk.parser, start_element, end_element);
  XML_SetCharacterDataHandler(walk.parser, add_text);
  XML_SetStartDoctypeDeclHandler(walk.parser, refuse_document_type);
  return XML_Parse(walk.parser, body.data(), static_cast<int>(body.size()), 1) == XML_STATUS_OK;
}

std::optional<ErrorBody> parse_error_at(const std::string& element, std::string_view body) {
  ErrorBody error;
  const bool is_xml = walk_xml(body, [&](std::string_view path, const std::string& text) {
    if (!path.starts_with(element)) return;
    path.remove_prefix(element.size());
    if (path == "/Code") error.code = text;
    if (path == "/Message") error.message = text;
    if (path == "/Region") error.region = text;
  });
  if (!is_xml || error.code.empty()) return std::nullopt;
  return error;
}

std::optional<ObjectVersion> version_of(TextFields fields, bool is_delete_marker) {
  absl::Time modified;
  if (fields["Key"].empty() || fields["VersionId"].empty() ||
      !absl::ParseTime(absl::RFC3339_full, fields["LastModified"], &modified, nullptr)) {
    return std::nullopt;
  }
  return ObjectVersion{fields["Key"], fields["VersionId"], absl::ToUnixNanos(modified),
                       is_delete_marker, fields["IsLatest"] == "true"};
}

}  // namespace

Result<ListPage> parse_list_page(std::string_view body) {
  ListPage page;
  std::string truncated;
  const bool is_xml = walk_xml(body, [&](std::string_view path, const std::string& text) {
    if (path == "/ListBucketResult/Contents/Key") page.keys.push_back(text);
    if (path == "/ListBucketResult/CommonPrefixes/Prefix") page.prefixes.push_back(text);
    if (path == "/ListBucketResult/NextContinuationToken") page.next_token = text;
    if (path == "/ListBucketResult/IsTruncated") truncated = text;
  });
  if (!is_xml || (truncated != "true" && truncated != "false")) {
    return Status(StatusCode::kIoError,
                  "the response is not an S3 listing; check that the endpoint is the S3 API of "
                  "the service");
  }
  if (truncated == "false") {
    page.next_token.clear();
  } else if (page.next_token.empty()) {
    return Status(StatusCode::kIoError,
                  "the listing is truncated and has no continuation token; the service must "
                  "support ListObjectsV2");
  }
  return page;
}

Result<VersionPage> parse_version_page(std::string_view body) {
  VersionPage page;
  std::string truncated;
  TextFields fields;
  bool is_valid = true;
  const bool is_xml = walk_xml(body, [&](std::string_view path, const std::string& text) {
    constexpr std::string_view kRoot = "/ListVersionsResult/";
    if (!path.starts_with(kRoot)) return;
    path.remove_prefix(kRoot.size());
    if (path == "IsTruncated") truncated = text;
    if (path == "NextKeyMarker") page.next.key = text;
    if (path == "NextVersionIdMarker") page.next.id = text;
    if (path.starts_with("Version/") || path.starts_with("DeleteMarker/")) {
      fields[std::string(path.substr(path.find('/') + 1))] = text;
    } else if (path == "Version" || path == "DeleteMarker") {
      auto version = version_of(std::exchange(fields, {}), path == "DeleteMarker");
      is_valid &= version.has_value();
      if (version) page.versions.push_back(std::move(*version));
    }
  });
  const bool has_end = truncated == "false" || (truncated == "true" && !page.next.key.empty());
  if (!is_xml || !is_valid || !has_end) {
    return Status(StatusCode::kIoError,
                  "the response is not a complete listing of versions; --s3-as-of needs a service "
                  "that supports ListObjectVersions");
  }
  if (truncated == "false") page.next = {};
  return page;
}

std::optional<ErrorBody> parse_error_body(std::string_view body) {
  return parse_error_at("/Error", body);
}

std::optional<ErrorBody> parse_sts_error(std::string_view body) {
  return parse_error_at("/ErrorResponse/Error", body);
}

TextFields parse_sts_credentials(std::string_view body) {
  constexpr std::string_view kParent =
      "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/";
  TextFields fields;
  const bool is_xml = walk_xml(body, [&](std::string_view path, const std::string& text) {
    if (path.starts_with(kParent)) fields[std::string(path.substr(kParent.size()))] = text;
  });
  return is_xml ? fields : TextFields();
}

std::string quotable(std::string text, const std::vector<std::string>& secrets) {
  std::vector<std::pair<std::string, std::string>> replacements;
  replacements.reserve(secrets.size());
  for (const std::string& secret : secrets) replacements.emplace_back(secret, "***");
  text = absl::StrReplaceAll(text, replacements);
  text.resize(std::min(text.size(), kQuotedBytesMax));
  std::ranges::replace_if(
      text, [](unsigned char c) { return !absl::ascii_isprint(c); }, ' ');
  while (text.ends_with('.') || text.ends_with(' ')) text.pop_back();
  return text;
}

std::string encode_deletion(const std::vector<std::string>& keys) {
  std::string body = R"(<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)";
  for (const std::string& key : keys) {
    body += "<Object><Key>";
    body +=
        absl::StrReplaceAll(key, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\r", "&#13;"}});
    body += "</Key></Object>";
  }
  return body + "<Quiet>true</Quiet></Delete>";
}

bool is_complete_deletion(std::string_view body) {
  bool is_result = false;
  bool has_error = false;
  const bool is_xml = walk_xml(body, [&](std::string_view path, const std::string& /*text*/) {
    is_result |= path == "/DeleteResult";
    has_error |= path == "/DeleteResult/Error";
  });
  return is_xml && is_result && !has_error;
}

}  // namespace multiraft::s3
