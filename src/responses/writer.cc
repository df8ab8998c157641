#include "responses/writer.h"

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <cstdio>

namespace multiraft::responses {

std::string real_text(RealForm form, double number) {
  if (!form.is_short) return boost::json::serialize(boost::json::value(number));
  char text[32];
  std::snprintf(text, sizeof text, "%.9g", number);
  return text;
}

}  // namespace multiraft::responses
