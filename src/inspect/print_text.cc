#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "inspect/report.h"

namespace multiraft::inspect {
namespace {

using boost::json::value;

std::string scalar(const value& v) {
  if (v.is_string()) return std::string(v.as_string());
  return boost::json::serialize(v);
}

/// True if the value fits on one line: it contains no array of objects.
bool is_flat(const value& v) {
  if (v.is_array()) {
    for (const value& item : v.as_array()) {
      if (item.is_structured()) return false;
    }
    return true;
  }
  if (!v.is_object()) return true;
  for (const auto& item : v.as_object()) {
    if (!is_flat(item.value())) return false;
  }
  return true;
}

void write(const value& v, size_t indent, std::string& out) {
  // What does not fit behind its key or dash goes below it.
  const auto write_item = [&](const std::string& lead, const value& item) {
    out += std::string(indent, ' ') + lead;
    if (is_flat(item)) {
      out += " " + to_line(item) + "\n";
    } else {
      out += '\n';
      write(item, indent + 2, out);
    }
  };
  if (v.is_object()) {
    for (const auto& item : v.as_object()) write_item(std::string(item.key()) + ":", item.value());
  } else if (v.is_array()) {
    for (const value& item : v.as_array()) write_item("-", item);
  }
}

}  // namespace

std::string to_line(const value& v) {
  std::string out;
  if (v.is_array()) {
    for (const value& item : v.as_array()) {
      if (!out.empty()) out += ", ";
      out += item.is_structured() ? "{" + to_line(item) + "}" : scalar(item);
    }
    return out.empty() ? "none" : out;
  }
  if (!v.is_object()) return scalar(v);
  for (const auto& item : v.as_object()) {
    if (!out.empty()) out += ' ';
    out.append(item.key().data(), item.key().size());
    out += '=';
    const bool nested = item.value().is_structured();
    out += nested ? "(" + to_line(item.value()) + ")" : scalar(item.value());
  }
  return out;
}

std::string to_text(const value& v) {
  std::string out;
  write(v, 0, out);
  return out;
}

}  // namespace multiraft::inspect
