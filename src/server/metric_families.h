#pragma once
// Collects metrics, and prints them in Prometheus text format.

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <limits>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/latency_buckets.h"

namespace multiraft::server {

class Families {
 public:
  /// Prometheus has only floating-point values.
  struct Value {
    template <class Number>
    Value(Number given) : number(static_cast<double>(given)) {}
    double number;
  };
  /// The value of a label and the value of the metric.
  using Labelled = std::pair<std::string_view, Value>;

  void counter(const char* name, const char* help, Value value) {
    add(name, help, prometheus::MetricType::Counter).counter.value = value.number;
  }
  void gauge(const char* name, const char* help, Value value) {
    add(name, help, prometheus::MetricType::Gauge).gauge.value = value.number;
  }
  void counters(const char* name, const char* help, const char* label,
                const std::vector<Labelled>& values) {
    for (const auto& [label_value, value] : values) {
      counter(name, help, value);
      label_last(label, label_value);
    }
  }
  void gauges(const char* name, const char* help, const char* label,
              const std::vector<Labelled>& values) {
    for (const auto& [label_value, value] : values) {
      gauge(name, help, value);
      label_last(label, label_value);
    }
  }
  void histogram(const char* name, const char* help, const LatencyBuckets& latency) {
    prometheus::ClientMetric& metric = add(name, help, prometheus::MetricType::Histogram);
    metric.histogram.sample_count = latency.count();
    metric.histogram.sample_sum = static_cast<double>(latency.sum_ns()) / 1e9;
    for (size_t i = 0; i < LatencyBuckets::kEndsUs.size(); ++i) {
      metric.histogram.bucket.push_back(
          {latency.count_through(i), static_cast<double>(LatencyBuckets::kEndsUs[i]) / 1e6});
    }
    metric.histogram.bucket.push_back({latency.count(), std::numeric_limits<double>::infinity()});
  }
  /// Adds a label to the value that was added last.
  void label_last(const char* label, std::string_view value) {
    families_.back().metric.back().label.push_back({label, std::string(value)});
  }
  std::string text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  prometheus::ClientMetric& add(const char* name, const char* help, prometheus::MetricType type) {
    if (families_.empty() || families_.back().name != name)
      families_.push_back({name, help, type, {}});
    return families_.back().metric.emplace_back();
  }

  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace multiraft::server
