// The commands import and export, run within this process against a server with a fake service.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/crc32c.h"
#include "base/range_groups.h"
#include "base/testing/scratch.h"
#include "cli/command_line.h"
#include "cli/rows/row.h"
#include "cli/session.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"

namespace multiraft::cli {
namespace {

using std::string_literals::operator""s;
using testing::HasSubstr;
using testing::IsEmpty;
using Pairs = std::map<std::string, std::string>;

const std::string kExportHeader = "key,value,expires_at,key_base64,value_base64\n";
const std::string kTable = "key,value\na,\"x, \"\"y\"\"\nz\"\nÅrhus,€\n";
const std::string kTableInWindows1252 = "key,value\na,\"x, \"\"y\"\"\nz\"\n\xc5rhus,\x80\n";
const std::string kOddTexts[] = {" ",       "=1+1",   "'=1",   "''@x",   "-5",   "-x",     "+1",
                                 "\t=1",    " =1",    "a;=1",  "a\r\nb", "a\nb", "\"",     ",",
                                 "'tis",    "\ufeff", "Århus", "\0"s,    "\x1a", "key",    "value",
                                 "\uff1d1", "\\x41",  "# a",   "---",    "//",   "a\nb,c", " a "};

const std::string kConsulExport = R"([
  {
    "key": "a\"}/",
    "flags": 0,
    "value": ""
  },
  {
    "key": "b",
    "flags": 18446744073709551615,
    "value": "AP8="
  }
]
)";
const std::string kEtcdExport =
    R"({"header":{"cluster_id":14841639068965178418,"revision":3},"kvs":[)"
    R"({"key":"YSJ9Lw==","create_revision":2,"mod_revision":2,"version":1},)"
    R"({"key":"Yg==","mod_revision":3,"value":"AP8=","lease":0}],"count":2})"
    "\n";

/// Gives the reader one byte at a time.
Result<std::vector<Row>> read_json_rows(const std::string& text) {
  size_t at = 0;
  LineReader lines([&]() -> Result<std::string> { return text.substr(at++, 1); }, "UTF-8");
  const auto reader = RowReader::create(RowFormat::kJsonLines, lines);
  for (std::vector<Row> rows;;) {
    const auto row = reader->next();
    if (!row) return row.status();
    if (!*row) return rows;
    rows.push_back(**row);
  }
}

TEST(EtcdExport, KeyWithALease_IsRefused) {
  const auto rows = read_json_rows(R"({"key":"Yg==","mod_revision":3,"value":"AP8=","lease":7})");
  EXPECT_NE(rows.status().message().find("never expire"), std::string::npos);
}

std::string table_in_utf16(bool is_big_endian) {
  std::string bytes;
  for (const char16_t unit : u"key,value\na,\"x, \"\"y\"\"\nz\"\nÅrhus,€\n"s) {
    const auto high = static_cast<char>(unit >> 8U);
    const auto low = static_cast<char>(unit & 0xffU);
    bytes += {is_big_endian ? high : low, is_big_endian ? low : high};
  }
  return bytes;
}

/// Splits a table as a spreadsheet does, for which a quote is special only at the start of a cell.
std::vector<std::string> spreadsheet_cells(std::string_view text, char delimiter) {
  std::vector<std::string> cells(1);
  bool is_at_start = true;
  bool is_quoted = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool is_quote = text[i] == '"';
    const bool ends_cell =
        !is_quoted && (text[i] == delimiter || text[i] == '\n' || text[i] == '\r');
    if (ends_cell) {
      cells.emplace_back();
    } else if (is_quoted && text.substr(i, 2) == "\"\"") {
      cells.back() += text[i++];
    } else if (is_quote && (is_at_start || is_quoted)) {
      is_quoted = is_at_start;
    } else {
      cells.back() += text[i];
    }
    is_at_start = ends_cell;
  }
  return cells;
}

class TransferTest : public testing::Test {
 protected:
  struct Ended {
    Exit exit = Exit::kOk;
    std::string out;
    std::string err;
  };

  TransferTest() {
    server_.cluster.add_range(kFirstRangeGroup.value, "", "");
    server_.cluster.set_ranges({{kFirstRangeGroup, 1, "", ""}});
    std::filesystem::create_directories(directory_);
  }
  ~TransferTest() override { std::filesystem::remove_all(directory_); }

  Ended ctl(const std::vector<std::string>& words) {
    const std::string endpoint = "127.0.0.1:" + std::to_string(server_.server().port());
    std::vector<const char*> argv = {"multiraftctl", "--endpoints", endpoint.c_str()};
    for (const std::string& word : words) argv.push_back(word.c_str());
    // The fake service cannot take snapshots. The cluster tests export with them.
    if (std::ranges::count(words, "export") > 0) argv.push_back("--no-snapshot");
    const CommandLine line = parse_command_line(static_cast<int>(argv.size()), argv.data());
    if (line.command == nullptr) return {line.exit, {}, line.text};
    const Session::Options options = *Session::read_options(line.arguments);
    Session session(options, server_.env(), *client::prepare_access(server_.env(), options.client));
    testing::internal::CaptureStdout();
    testing::internal::CaptureStderr();
    const Exit exit = run_command(*line.command, session, line.arguments);
    return {exit, testing::internal::GetCapturedStdout(), testing::internal::GetCapturedStderr()};
  }
  Ended succeed(const std::vector<std::string>& words) {
    Ended ended = ctl(words);
    EXPECT_EQ(ended.exit, Exit::kOk) << ended.err;
    return ended;
  }
  /// Returns the message.
  std::string refusal_of(const std::vector<std::string>& words) {
    const Ended ended = ctl(words);
    EXPECT_EQ(ended.exit, Exit::kUsage) << ended.err;
    return ended.err;
  }

  std::string path_of(const std::string& name) const { return (directory_ / name).string(); }
  /// Returns the path. The default name leaves the format to be guessed, as for standard input.
  std::string write_file(const std::string& bytes, const std::string& name = "input") const {
    std::ofstream(path_of(name), std::ios::binary) << bytes;
    return path_of(name);
  }
  std::string read_file(const std::string& name) const {
    std::ifstream file(path_of(name), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  void store(const Pairs& pairs) {
    for (const auto& [key, value] : pairs) {
      server_.cluster.apply(kFirstRangeGroup.value, kv::encode_put(key, value));
    }
  }
  /// Removes all keys, and returns them.
  Pairs take_stored() {
    const json::value page = parse_json(server_.request("GET", "/v1/kv").body);
    Pairs pairs;
    for (const json::value& item : page.at("items").as_array()) {
      pairs[responses::bytes_in(item, "key")] = responses::bytes_in(item, "value");
    }
    EXPECT_EQ(server_.request("DELETE", "/v1/kv?start=%00").status, 204);
    return pairs;
  }

  rest::TestServer server_;
  const std::filesystem::path directory_ =
      scratch_directory() / ("transfer_test_" + std::to_string(getpid()));
};

TEST_F(TransferTest, Tables_AsPeopleSaveThem_AreImported) {
  const Pairs expected = {{"a", "x, \"y\"\nz"}, {"Århus", "€"}};
  const std::string tables[] = {
      "\ufeffkey,value\r\na,\"x, \"\"y\"\"\r\nz\"\r\nÅrhus,€\r\n",
      "\xff\xfe" + table_in_utf16(/*is_big_endian=*/false),
      table_in_utf16(/*is_big_endian=*/true),
      "key,value\ra,\"x, \"\"y\"\"\rz\"\rÅrhus,€\r\x1a",
      "sep=;\nMy keys;;\n;;\nValue;Note;KEY\n\"x, \"\"y\"\"\nz\";;a\n;;\n€;n;Århus",
      "key\tvalue\t\t\na\t\"x, \"\"y\"\"\nz\"\t\t\n\nÅrhus\t€\n\n",
      "key, value\na, \"x, \"\"y\"\"\nz\"\nÅrhus , €\n",
  };
  for (const std::string& table : tables) {
    succeed({"import", write_file(table), "--accept", "skipped-text,no-line-end"});
    EXPECT_EQ(take_stored(), expected) << table;
  }
  succeed({"import", write_file(kTableInWindows1252), "--encoding", "windows-1252"});
  EXPECT_EQ(take_stored(), expected);
}

TEST_F(TransferTest, AdvisedAccept_IncludesTheWordsAlreadyGiven) {
  const std::string path = write_file("key,value\na,1\na,2");
  for (const char* given : {"duplicate-keys", "no-line-end"}) {
    const std::string said = refusal_of({"import", path, "--accept", given});
    EXPECT_NE(said.find("--accept duplicate-keys,no-line-end\n"), said.npos) << said;
  }
  succeed({"import", path, "--accept", "duplicate-keys,no-line-end"});
}

TEST_F(TransferTest, BadRow_IsNamed_AndNothingIsWritten) {
  const std::pair<std::string, const char*> cases[] = {
      {kTableInWindows1252, "line 4: the text is not UTF-8"},
      {kTable + "b,1,2\n", "line 5: the row has more cells"},
      {kTable + "b,\"1\nc,2\n", "line 5: a quote is not closed"},
      {kTable + "b\n", "line 5: the row has no value"},
      {kTable + ",1\n", "line 5: the key is empty"},
      {kTable + kTable, "line 5: the header is repeated"},
      {kTable + std::string(4'097, 'k') + ",1\n", "line 5: the key has more than 4096 bytes"},
      {"a,1\nb,2\n", "line 1: no line names the columns"},
      {"key,value,expires_at\na,1,01/02/2031\n", "line 2: expires_at is"},
      {kExportHeader + "\"a\",\"1\",,,\n,\n", "line 3: the input ends within a row"},
      {kExportHeader + "\"a\",\"1\",,,\n\"b\",\"2\"\n", "line 3: the input ends within a row"},
      {kExportHeader + "a,new,,,YQ==\n", "to use the text in value, empty value_base64"},
      {"key,value,expires_at,key_base64\na,1,,\nb,,,\n", "line 3: the value is empty, and the"},
      {"PK\3\4....", "save it as CSV"},
      {"{\"key\":\"a\",\"value\":\"1\"}\n\n{\"key\":\"b\",\"value\":2}",
       R"(line 3: "value" is not a string)"},
      {R"({"key":"a","vaule":"1"})", R"(line 1: the field "vaule" is unknown)"},
      {R"([{"key":"a","value":"1"}])", "if they are base64, with `jq"},
      {R"({"key":"a","value":"1"},)", "line 1: this is not one JSON object"},
      {R"({"key":"a","value":null,"value_base64":""})", "line 1: the value is null"},
      {R"({"key":"a","value":{"b":1}})", R"("value" is not a string)"},
      {R"({"Key":"a","Value":"text"})", R"(the field "Key" is unknown)"},
      {R"({"key":"a","value":"text","version":1})", "name their field value_base64"},
      {"key,expires_at,key_base64,value_base64\n\"a\",,,\n", "line 2: value_base64 is empty"},
      {"key,value_base64\na,YQ==\nb, \n", "line 3: value_base64 is empty"},
      {"\"key\",\"value_base64\"\n\"a\",\"\"\n", "line 2: value_base64 is empty"},
      {"\"key\",\"value\",\"expires_at\"\n\"a\",\"\",\"\"\n", "line 2: the value is empty"},
      {"key, value, expires_at\na, , \n", "line 2: the value is empty"},
      {"key,value,Value\na,1,2\n", "the column value appears twice"},
      {"key,value,ttl\na,1,-1\n", "leave it empty if the key does not expire"},
      {"key,value,expires_at\na,1,2031-01-31 12:00:00\n", "not a time with its zone"},
      {"key,value,expires_at\na,1,31-01-31T12:00:00Z\n", "not a time with its zone"},
      {R"([{"key":"a","flags":0,"value":""},{"key":"b","flags":0,"value":"paid out"}])",
       "line 1: entry 2: the value is not base64"},
      {"[\n{\"key\":\"a\",\n\"flags\":0}]", "line 2: entry 1: the row has no value"},
      {R"([{"key":"a","flags":0,"value":""},7])", "not the output of `consul kv export`"},
      {R"([{"key":"a","flags":0,"value":""}] Error)", "not the output of"},
      {R"({"header":{},"events":[{"key":"YQ=="}]})", "not the output of"},
      {R"({"header":{},"kvs":[{"key":"YQ==","version":1}]})", "without --keys-only"},
      {R"({"key":"YQ==","mod_revision":1})", "line 1: no key has a value"},
      {R"({"key":"a","flags":0,"value":"","ttl":1})", "unknown in an export of Consul"},
      {"{\"key\":\"a\",\"flags\":0,\"value\":\"\"}\n{\"key\":\"b\",\"value\":\"YQ==\"}",
       "line 2: the fields differ"},
      {R"({"key":"a","value":"1","value":"2"})", R"(line 1: the field "value" appears twice)"},
      {"key,value,ttl\ntea,2,60\ncoffee,3,50,\n", "line 3: the row has more cells"},
      {"key,value,note\nhosts,mail-1,mail-2,\n", "line 2: the row has more cells"},
      {"key,value,\ncoffee,3,50\n", "line 2: the row has more cells"},
      {"key,value\n# ports, by service\nport,25\n", "line 2: the line is a comment"},
      {"| key | value |\n|-----|-------|\n| a | 1 |\n", "line 2: the line is a ruler"},
      {"\"key\",\"value\"\n\"a\",\"1\"\n\"key\",\"value\"\n\"a\",\"1\"\n",
       "line 3: the header is repeated"},
      {"\ufeffkey,value\na,1\n\ufeffkey,value\na,1\n", "line 3: a byte order mark"},
  };
  for (const auto& [input, message] : cases) {
    EXPECT_THAT(refusal_of({"import", write_file(input)}), HasSubstr(message));
  }
  EXPECT_THAT(server_.cluster.calls(), IsEmpty());
}

TEST_F(TransferTest, JsonLinesNamedCsv_GetAHint) {
  const std::string path = write_file("{\"key\":\"a\",\"value\":\"1\"}\n", "keys.csv");
  EXPECT_THAT(refusal_of({"import", path}), HasSubstr("--format jsonl"));
}

TEST_F(TransferTest, Guess_GetsANote_AndIsRefusedIfItMayLoseData) {
  const struct {
    std::string input;
    const char* key;  ///< Null: nothing is stored.
    const char* value;
    const char* note;
    std::string risk{};
  } cases[] = {
      {"key\tvalue\na\t\"blue\"\n", "a", "blue", "line 2, and any like it: the quotes around"},
      {"key\tvalue\na\t\"\nb\t\"\n", "a", "\nb\t", "one cell of several lines", "unclear-rows"},
      {"key,value\na,1\r\r\n", "a", "1", "read as the end of the row", "unclear-rows"},
      {"key,value\na,'-Xms1g'\n", "a", "'-Xms1g'", "apostrophe at the start of a cell is stored"},
      {"key, value\na, 1 \n", "a", "1", "the spaces around a cell are removed"},
      {"key,value\na, 1\n", "a", " 1", "the spaces around a cell are stored"},
      {"key,value\na,\"1\r\n2\"\n", "a", "1\n2", "without its carriage return"},
      {"key,value\n//a,1\n", "//a", "1", "looks like a comment"},
      {"key,,value\na,x,1\n", "a", "1", "its column has no name", "skipped-text"},
      {"key,value,ttl\na,1\n", "a", "1", "fewer cells than the header"},
      {"key,value\na,1\na,2\n", "a", "2", R"(line 3: the key "a" appears more than once)",
       "duplicate-keys"},
      {"b,2\nkey,value\na,1\n", "a", "1", "above line 2", "skipped-text"},
      {kExportHeader + "a,1.2E+11,,,\n", "a", "1.2E+11", "line 2", "damaged-cells"},
      {kExportHeader + "a,\ufffd,,,\n", "a", "\ufffd", "U+FFFD", "damaged-cells"},
      {kExportHeader + "a,\"1,,,\nb,2\",,,\n", "a", "1,,,\nb,2", "one cell of several lines",
       "unclear-rows"},
      {kExportHeader + "a,\"'-x,y'\",,,\n", "a", "-x,y'", "the apostrophe that export has added"},
      {kExportHeader + "\"a\",,,,\n", "a", "", "an empty value is stored"},
      {"key,value\na,\n", "a", "", "an empty value is stored"},
      {"key,value,expires_at\na,1,\na,2,2001-01-01T00:00:00Z\n", nullptr, "", "its last row wins",
       "duplicate-keys"},
      {"key,value,expires_at\na,1,2001-01-01 00:00:00+00\n", nullptr, "", "expired rows are"},
      {"key,value,key_base64,value_base64\na,1,,\n", "a", "1", "expires_at is missing",
       "no-expiry"},
      {"key,value\na,12", "a", "12", "the last row has no line end", "no-line-end"},
      {"key,value\na,1.23457E+11\n", "a", "1.23457E+11", "a spreadsheet has rounded"},
      {"key,value\na,#NAME?\n", "a", "#NAME?", "a spreadsheet has rounded"},
      {kExportHeader + "a,7,,,\n", "a", "7", "a spreadsheet may have reformatted"},
      {kExportHeader + "a,02-Jan,,,\n", "a", "02-Jan", "a spreadsheet may have reformatted"},
      {"key\tvalue\na\t\\N\n", "a", "\\N", "a database's null"},
      {"key,value\na,\ufffd\n", "a", "\ufffd", "U+FFFD"},
      {"key,flags,value\na,0,YQ==\n", "a", "YQ==", "if they are base64",
       "base64-as-text,skipped-text"},
      {"key,value,c,d,e,f,g,h,i,j,k,l,m\na,1\n", "a", "1", "further columns that are skipped: 1",
       "skipped-text"},
      {"key,value\n", nullptr, "", "has no rows"},
      {"", nullptr, "", "has no rows"},
  };
  for (const auto& each : cases) {
    std::vector<std::string> words = {"import", write_file(each.input)};
    if (!each.risk.empty()) {
      EXPECT_THAT(refusal_of({"import", words[1]}), HasSubstr("--accept " + each.risk + "\n"));
      EXPECT_THAT(refusal_of({"import", words[1], "--accept", "lost-flags"}),
                  HasSubstr("lost-flags"));
      EXPECT_THAT(take_stored(), IsEmpty());
      words.insert(words.end(), {"--accept", each.risk});
    }
    EXPECT_THAT(succeed(words).err, HasSubstr(each.note));
    Pairs expected;
    if (each.key != nullptr) expected[each.key] = each.value;
    EXPECT_EQ(take_stored(), expected) << each.input;
  }
}

TEST_F(TransferTest, ExportsOfOtherStores_AreDecoded_AndLossesAreNamed) {
  const std::pair<std::string, const char*> cases[] = {
      {kConsulExport, R"(flags are not imported; keys affected: 1, the first is "b")"},
      {"\ufeff" + kConsulExport + "[]\r\n", "export of Consul: values are decoded from base64"},
      {R"({"key":"a\"}/","flags":0,"value":""})"
       "\n"
       R"({"key":"b","flags":0,"value":"AP8=","namespace":"shop"})",
       "namespaces are not imported"},
      {R"([{"LockIndex":0,"Key":"a\"}/","Flags":0,"Value":null,"ModifyIndex":1},)"
       R"({"Key":"b","Flags":0,"Value":"AP8=","Session":"adf4"}])",
       "sessions are not imported"},
      {kEtcdExport, "revisions are not imported"},
      {kEtcdExport + R"({"count":"3","kvs":[{"key":"Yg==","value":"AP8="}],"more":true})",
       "leave out --limit"},
      {R"({"key":"YSJ9Lw==","mod_revision":2})"
       "\n"
       R"({"key":"Yg==","mod_revision":"3","value":"AP8="})",
       "export of etcd: keys and values are decoded from base64"}};
  for (const auto& [input, note] : cases) {
    const char* risks = "lost-flags,lost-sessions,lost-namespaces,duplicate-keys";
    EXPECT_THAT(succeed({"import", write_file(input), "--accept", risks}).err, HasSubstr(note));
    EXPECT_EQ(take_stored(), (Pairs{{"a\"}/", ""}, {"b", "\0\xff"s}})) << input;
  }
  for (const char* empty : {"[]\n", R"({"header":{"revision":1}})"}) {
    EXPECT_THAT(succeed({"import", write_file(empty)}).err, HasSubstr("has no rows"));
  }
}

TEST_F(TransferTest, FieldsOfConsul_AreNotDroppedUnasked) {
  const std::pair<std::string, std::string> cases[] = {
      {kConsulExport, "lost-flags"},
      {R"([{"Key":"b","Flags":0,"Value":"AP8=","Session":"adf4"}])", "lost-sessions"},
      {R"({"key":"b","flags":0,"value":"AP8=","partition":"shop"})", "lost-namespaces"}};
  for (const auto& [input, risk] : cases) {
    EXPECT_THAT(refusal_of({"import", write_file(input)}), HasSubstr("--accept " + risk + "\n"));
  }
  EXPECT_THAT(refusal_of({"import", path_of("input"), "--accept", "all"}), HasSubstr("some of"));
  EXPECT_THAT(server_.cluster.calls(), IsEmpty());
}

TEST_F(TransferTest, DuplicateKey_BeyondThoseInMemory_IsRefused) {
  std::string table = "key,value\n";
  for (int i = 0; i < 900'001; ++i) table += std::to_string(i) + ",v\n";
  EXPECT_THAT(refusal_of({"import", write_file(table + "900000,w\n")}),
              HasSubstr(R"(row 900002: the key "900000" appears more than once)"));
  EXPECT_THAT(server_.cluster.calls(), IsEmpty());
}

TEST_F(TransferTest, ExportOfAnotherStore_ThatIsCutAnywhere_IsRefused) {
  for (const std::string& whole : {kConsulExport, kEtcdExport}) {
    for (size_t size = 1; size + 1 < whole.size(); ++size) {
      EXPECT_FALSE(read_json_rows(whole.substr(0, size))) << whole.substr(0, size);
    }
    EXPECT_EQ(read_json_rows(whole)->size(), 2U);
  }
  EXPECT_THAT(refusal_of({"import", write_file(kEtcdExport.substr(0, kEtcdExport.find(']')))}),
              HasSubstr("the input ends within"));
  EXPECT_THAT(server_.cluster.calls(), IsEmpty());
}

TEST(RowReader, EtcdExportWithoutAnEnd_IsReadEntryByEntry) {
  size_t pieces = 0;
  LineReader lines(
      [&]() -> Result<std::string> {
        return (pieces++ == 0 ? R"({"header":{},"kvs":[)"s : ","s) + R"({"key":"YQ==","value":""})";
      },
      "UTF-8");
  const auto reader = RowReader::create(RowFormat::kJsonLines, lines);
  for (int i = 0; i < 3'000; ++i) ASSERT_TRUE(reader->next());
  EXPECT_EQ(pieces, 3'000U);
}

TEST(RowFields, TimesAndDurations_HaveTheSpellingsOfOtherPrograms) {
  RowFields fields;
  fields.key = fields.value = "a";
  for (const char* time :
       {"2031-01-31T12:00:00Z", "2031-01-31 12:00:00+00", "2031-01-31 17:30:00.000123+05:30",
        "2031-01-31 04:00:00 -0800", "2031-01-31 12:00:00 UTC"}) {
    fields.expires_at = time;
    const Result<Row> row = RowFields(fields).to_row();
    ASSERT_TRUE(row) << time;
    EXPECT_EQ(row->expires_unix_ms, 1'927'627'200'000) << time;
  }
  fields.expires_at = "infinity";
  fields.ttl = "7d";
  EXPECT_EQ(*std::move(fields).to_row(), (Row{"a", "a", std::nullopt, 604'800}));
}

TEST_F(TransferTest, RowsBeforeTheLastOfAKey_ExpireWithIt) {
  const std::time_t in_an_hour = std::time(nullptr) + 3'600;
  std::tm fields{};
  char soon[32];
  ASSERT_GT(std::strftime(soon, sizeof soon, "%FT%T.5+00:00", gmtime_r(&in_an_hour, &fields)), 0u);
  const std::string path =
      write_file("key,value,expires_at\na,1,\nb,1,\na,2,2001-01-01T00:00:00Z\nb,2,"s + soon + "\n");
  const json::value result =
      parse_json(succeed({"import", path, "--accept", "duplicate-keys", "-o", "json"}).out);
  EXPECT_EQ(result.at("imported"), 2);
  EXPECT_EQ(result.at("expired"), 2);
  EXPECT_EQ(take_stored(), (Pairs{{"b", "2"}}));
}

TEST_F(TransferTest, ImportThatAlwaysContinues_WritesEachFileOnce) {
  const std::string path = write_file("key,value\na,1\n", "rows.csv");
  succeed({"import", path, "--continue"});
  EXPECT_EQ(take_stored(), (Pairs{{"a", "1"}}));
  EXPECT_THAT(succeed({"import", path, "--continue"}).err, HasSubstr("already finished"));
  EXPECT_THAT(take_stored(), IsEmpty());

  succeed({"import", write_file("key,value\na,2\n", "rows.csv"), "--continue"});
  EXPECT_EQ(take_stored(), (Pairs{{"a", "2"}}));
  succeed({"import", path});
  EXPECT_EQ(take_stored(), (Pairs{{"a", "2"}}));
}

/// Imports 3,000 rows with descending keys, from k3999 to k1000.
class UnsortedImportTest : public TransferTest {
 protected:
  static constexpr uint64_t kSortedBit = uint64_t{1} << 32;

  ~UnsortedImportTest() override {
    tmpdir_ ? setenv("TMPDIR", tmpdir_->c_str(), 1) : unsetenv("TMPDIR");
  }

  /// The first `large_rows` rows have values of 7 MiB.
  std::string write_rows(int large_rows = 0, const std::string& more_rows = "") {
    std::string table = "key,value,expires_at\n";
    for (int i = 0; i < 3'000; ++i) {
      const std::string key = "k" + std::to_string(3'999 - i);
      const std::string value(i < large_rows ? 7 << 20 : 1, 'v');
      table.append(key).append(",").append(value).append(",\n");
      checksum_ = crc32c(value, crc32c(key, checksum_));
    }
    return write_file(table + more_rows);
  }
  /// As left by an import that was interrupted after 1,000 rows.
  void write_mark(uint64_t order_bit) {
    write_file(std::to_string(order_bit | checksum_) +
                   " 3000 /v1 127.0.0.1:" + std::to_string(server_.server().port()) + ", 1000",
               "input.imported");
  }
  /// Nullopt if the key does not exist.
  std::optional<std::string> value_of(const std::string& key) {
    const auto response = server_.request("GET", "/v1/kv/" + key);
    return response.status == 200 ? std::optional(response.body) : std::nullopt;
  }
  uint64_t etag_of(const std::string& key) {
    const json::value page = parse_json(server_.request("GET", "/v1/kv?prefix=" + key).body);
    return std::stoull(responses::text_in(page.at("items").at(0), "etag"));
  }

  uint32_t checksum_ = 0;
  const std::optional<std::string> tmpdir_ = std::getenv("TMPDIR") != nullptr
                                                 ? std::optional<std::string>(std::getenv("TMPDIR"))
                                                 : std::nullopt;
};

TEST_F(UnsortedImportTest, Rows_AreWrittenByKey_AndTheLastOfAKeyWins) {
  // So few rows need no temporary directory.
  setenv("TMPDIR", path_of("missing").c_str(), 1);
  const std::string path =
      write_rows(0, "k1999,last,\nk3000,gone,2001-01-01T00:00:00Z\nk1000,last,\n");
  const Ended ended = succeed({"import", path, "--accept", "duplicate-keys", "-o", "json"});
  EXPECT_THAT(ended.err, testing::Not(HasSubstr("cannot sort")));
  EXPECT_EQ(parse_json(ended.out).at("imported"), 3'001);
  EXPECT_EQ(parse_json(ended.out).at("expired"), 2);
  EXPECT_EQ(value_of("k1000"), "last");
  EXPECT_EQ(value_of("k1999"), "last");
  EXPECT_EQ(value_of("k3000"), std::nullopt);
  EXPECT_EQ(etag_of("k1000"), etag_of("k1998"));
  EXPECT_LT(etag_of("k1000"), etag_of("k3999"));
}

TEST_F(UnsortedImportTest, Continue_KeepsTheOrderOfTheInterruptedRun) {
  const std::string path = write_rows();
  for (const uint64_t order_bit : {uint64_t{0}, kSortedBit}) {
    write_mark(order_bit);
    succeed({"import", path, "--continue"});
    EXPECT_EQ(value_of("k1999").has_value(), order_bit == 0);
    EXPECT_EQ(value_of("k2000"), "v");
    EXPECT_EQ(value_of("k2999"), "v");
    EXPECT_EQ(value_of("k3000").has_value(), order_bit != 0);
    take_stored();
  }
}

TEST_F(UnsortedImportTest, RowsBeyondTheBuffer_AreSortedOnDisk_OrWrittenUnsorted) {
  const std::string path = write_rows(5);
  setenv("TMPDIR", path_of("missing").c_str(), 1);
  write_mark(kSortedBit);
  EXPECT_THAT(refusal_of({"import", path, "--continue"}), HasSubstr("or leave out --continue"));
  EXPECT_THAT(server_.cluster.calls(), IsEmpty());

  EXPECT_THAT(succeed({"import", path}).err, HasSubstr("is imported in its own order"));
  EXPECT_GT(etag_of("k1000"), etag_of("k3999"));

  setenv("TMPDIR", directory_.c_str(), 1);
  EXPECT_EQ(succeed({"import", path}).err, "");
  EXPECT_LT(etag_of("k1000"), etag_of("k3999"));
  EXPECT_TRUE(value_of("k3999") == std::string(7 << 20, 'v'));
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory_), {}), 1);
}

using ExportTest = TransferTest;

TEST_F(ExportTest, Export_IsImportedUnchanged_WithoutANote) {
  Pairs pairs;
  for (const std::string& text : kOddTexts) pairs[text] = text;
  pairs["key"] = "value";
  store(pairs);
  for (const char* format : {"csv", "jsonl"}) {
    const std::string path = write_file(succeed({"export", "--format", format}).out);
    ASSERT_EQ(take_stored(), pairs);
    EXPECT_EQ(succeed({"import", path}).err, "") << format;
  }
  EXPECT_EQ(take_stored(), pairs);
}

TEST_F(ExportTest, ExportedCell_IsNeverAFormula) {
  store({{"=", ""}});
  for (const std::string& text : kOddTexts) store({{"=" + text, text}});
  const std::string table = succeed({"export", "--format", "csv"}).out;
  for (const char delimiter : {',', ';'}) {
    const std::vector<std::string> cells = spreadsheet_cells(table, delimiter);
    EXPECT_GT(cells.size(), std::size(kOddTexts));
    for (std::string cell : cells) {
      cell.erase(0, cell.find_first_not_of(" \t\r\n"));
      for (const char* start : {"=", "+", "-", "@", "\uff1d"}) {
        EXPECT_TRUE(!cell.starts_with(start) || cell == "-5") << cell;
      }
    }
  }
}

TEST_F(ExportTest, Export_ContinuesWhereverItWasCut) {
  store({{"j", "0"}, {"k/1", "Å\n€"}, {"k/4", "2"}, {"k/9", "3"}, {"l", "4"}});
  for (const std::string name : {"keys.csv", "keys.jsonl"}) {
    const std::string path = path_of(name);
    succeed({"export", "k/", "--file", path});
    const std::string whole = read_file(name);
    EXPECT_THAT(whole, HasSubstr("k/9"));
    EXPECT_THAT(refusal_of({"export", "k/", "--file", path}), HasSubstr("exists"));
    EXPECT_THAT(refusal_of({"export", "l", "--file", path, "--continue"}),
                HasSubstr("not from such an export"));
    for (size_t size = 0; size <= whole.size(); ++size) {
      succeed({"export", "k/", "--file", write_file(whole.substr(0, size), name), "--continue"});
      ASSERT_EQ(read_file(name), whole) << size;
    }
  }
}

TEST_F(ExportTest, FinishedExport_IsNotContinuedWithStaleRows) {
  for (const std::string name : {"keys.csv", "keys.jsonl"}) {
    const std::string path = path_of(name);
    store({{"a", "old"}});
    succeed({"export", "--file", path});
    const std::string whole = read_file(name);
    store({{"a", "new"}, {"b", "2"}});
    EXPECT_THAT(refusal_of({"export", "--file", path, "--continue"}), HasSubstr("looks finished"));
    server_.cluster.fail_with(service::Error{StatusCode::kUnavailable, "no leader"});
    EXPECT_EQ(ctl({"--timeout", "1", "export", "--file", path, "--continue"}).exit,
              Exit::kUnavailable);
    server_.cluster.fail_with(std::nullopt);
    EXPECT_EQ(read_file(name), whole);
    EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory_), {}), 1);
    // The message advises this for an export of 0.2.0.
    std::filesystem::rename(path, path + ".partial");
    succeed({"export", "--file", path, "--continue"});
    EXPECT_THAT(read_file(name), testing::AllOf(testing::StartsWith(whole), HasSubstr("\"b\"")));
    std::filesystem::remove(path);
    take_stored();
  }
}

TEST_F(ExportTest, FilesOfTheUser_AreNotTakenForOurs) {
  // With several batches, the import would record its progress.
  std::string table = "key,value\n";
  for (int i = 0; i < 2'500; ++i) table += std::to_string(i) + ",v\n";
  const std::string theirs[] = {"input.imported", "a.partial", "b.partial.source"};
  for (const std::string& name : theirs) write_file("my notes", name);
  succeed({"import", write_file(table)});
  EXPECT_THAT(refusal_of({"export", "--file", path_of("a")}), HasSubstr("is not an export"));
  succeed({"export", "--file", path_of("b")});
  for (const std::string& name : theirs) EXPECT_EQ(read_file(name), "my notes") << name;
}

}  // namespace
}  // namespace multiraft::cli
