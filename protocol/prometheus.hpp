#pragma once
// The text format of Prometheus. Every name gets the prefix `troupe_`.

#include "protocol/histogram.hpp"
#include "protocol/quote_syntax.hpp"

#include <fmt/format.h>

#include <string>
#include <string_view>

namespace troupe::prometheus {

/// Writes one metric family: the HELP and TYPE lines, then a sample per call.
class metric {
 public:
  metric(std::string& out, std::string_view type, std::string_view name, std::string_view help)
      : out_(out), name_(name) {
    out_ += fmt::format("# HELP troupe_{0} {1}\n# TYPE troupe_{0} {2}\n", name, help, type);
  }

  template <class Value>
  const metric& operator()(const Value& value) const {
    out_ += fmt::format("troupe_{} {}\n", name_, value);
    return *this;
  }
  template <class Value>
  const metric& operator()(std::string_view label, std::string_view text, const Value& value) const {
    out_ += fmt::format("troupe_{}{{{}={}}} {}\n", name_, label, label_value(text), value);
    return *this;
  }
  /// A constant sample that only carries its labels.
  void info(std::string_view label, std::string_view text, std::string_view node) const {
    out_ += fmt::format("troupe_{}{{{}={},node={}}} 1\n", name_, label, label_value(text), label_value(node));
  }
  void operator()(const histogram& samples) const {
    constexpr unsigned min_exponent = 4; // 16 us
    for (auto exponent = min_exponent; exponent < histogram::max_exponent; ++exponent)
      out_ += fmt::format("troupe_{}_bucket{{le=\"{}\"}} {}\n", name_,
                          in_seconds(std::chrono::microseconds(std::int64_t{1} << exponent)),
                          samples.count_below(exponent));
    out_ += fmt::format("troupe_{0}_bucket{{le=\"+Inf\"}} {1}\ntroupe_{0}_sum {2}\ntroupe_{0}_count {1}\n",
                        name_, samples.count(), in_seconds(samples.sum()));
  }

 private:
  std::string& out_;
  std::string_view name_;
};

class metrics_writer {
 public:
  metric counter(std::string_view name, std::string_view help) { return {text, "counter", name, help}; }
  metric gauge(std::string_view name, std::string_view help) { return {text, "gauge", name, help}; }
  metric latency(std::string_view name, std::string_view help) { return {text, "histogram", name, help}; }
  std::string text;
};

} // namespace troupe::prometheus
