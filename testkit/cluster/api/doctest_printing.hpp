#pragma once
// Lets doctest print the types that a cluster returns. Include it before the first check of such a type.

#include "troupe/protocol/quote.hpp"
#include "troupe/protocol/typed/print.hpp"
#include "troupe/testkit/cluster/machine_chaos.hpp"
#include "troupe/testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>

#include <ostream>

namespace troupe::testkit {

/// The base of the specializations below.
struct doctest_printer {
  template <class T>
  static doctest::String convert(const T& value) {
    return text(value).c_str();
  }

 private:
  static std::string text(std::nullopt_t) { return "nullopt"; }
  static std::string text(const std::string& bytes) {
    if (auto named = typed::print(bytes))
      return std::move(*named);
    return bytes.empty() ? "\"\"" : printable(bytes, 1'000);
  }
  static std::string text(duration time) { return std::to_string(time.count()) + "ns"; }
  static std::string text(instant time) { return time == never ? "never" : text(time.since_start); }
  static std::string text(wall_time time) { return std::to_string(time.ms) + "ms"; }
  static std::string text(const raft::configuration& members) {
    return "voters " + text(members.voters) + ", learners " + text(members.learners);
  }
  static std::string text(const history::operation& op) {
    return text(op.kind) + ' ' + text(op.key) + ' ' + text(op.result.value_or(op.value)) + " by " +
           op.client + ": " + text(op.completion);
  }
  static std::string text(const ok_reply& reply) { return text(reply.value) + " from " + text(reply.src); }
  static std::string text(const tracked_request& request) {
    return request.mid + " (" + text(request.command) + "): " + text(request.reply);
  }
  static std::string text(const chaos_failure& failure) { return failure.report; }
  template <class T>
  static std::string text(const T& value) {
    return std::string(to_string(value));
  }
  template <class Tag>
  static std::string text(const strong_uint<Tag>& number) {
    return std::to_string(number.value);
  }
  template <class T>
  static std::string text(const std::optional<T>& value) {
    return value ? text(*value) : "nullopt";
  }
  template <class T>
  static std::string text(const std::vector<T>& items) {
    std::string joined;
    for (const auto& item : items)
      joined += (joined.empty() ? "" : ", ") + text(item);
    return '[' + joined + ']';
  }
};

} // namespace troupe::testkit

// Full specializations leave a project free to have its own for all optionals or all vectors.
#define TROUPE_PRINT_IN_DOCTEST(...)                                                                         \
  template <>                                                                                                \
  struct doctest::StringMaker<__VA_ARGS__> : troupe::testkit::doctest_printer {}
TROUPE_PRINT_IN_DOCTEST(std::nullopt_t);
TROUPE_PRINT_IN_DOCTEST(std::optional<std::string>);
TROUPE_PRINT_IN_DOCTEST(std::vector<std::string>);
TROUPE_PRINT_IN_DOCTEST(troupe::duration);
TROUPE_PRINT_IN_DOCTEST(troupe::replica_id);
TROUPE_PRINT_IN_DOCTEST(std::optional<troupe::replica_id>);
TROUPE_PRINT_IN_DOCTEST(std::vector<troupe::replica_id>);
TROUPE_PRINT_IN_DOCTEST(troupe::term_number);
TROUPE_PRINT_IN_DOCTEST(troupe::log_index);
TROUPE_PRINT_IN_DOCTEST(troupe::instant);
TROUPE_PRINT_IN_DOCTEST(std::optional<troupe::instant>);
TROUPE_PRINT_IN_DOCTEST(troupe::wall_time);
TROUPE_PRINT_IN_DOCTEST(troupe::command);
TROUPE_PRINT_IN_DOCTEST(troupe::outcome);
TROUPE_PRINT_IN_DOCTEST(std::optional<troupe::outcome>);
TROUPE_PRINT_IN_DOCTEST(troupe::node_phase);
TROUPE_PRINT_IN_DOCTEST(troupe::node_role);
TROUPE_PRINT_IN_DOCTEST(troupe::raft::configuration);
TROUPE_PRINT_IN_DOCTEST(troupe::history::operation_kind);
TROUPE_PRINT_IN_DOCTEST(troupe::history::completion);
TROUPE_PRINT_IN_DOCTEST(troupe::history::operation);
TROUPE_PRINT_IN_DOCTEST(troupe::history::operations);
TROUPE_PRINT_IN_DOCTEST(troupe::testkit::ok_reply);
TROUPE_PRINT_IN_DOCTEST(std::optional<troupe::testkit::ok_reply>);
TROUPE_PRINT_IN_DOCTEST(troupe::testkit::tracked_request);
TROUPE_PRINT_IN_DOCTEST(troupe::testkit::chaos_failure);
TROUPE_PRINT_IN_DOCTEST(std::optional<troupe::testkit::chaos_failure>);
#undef TROUPE_PRINT_IN_DOCTEST
