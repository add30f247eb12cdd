#include "actors/node/node_trace.hpp"

#include "actors/state/key_value_store.hpp"
#include "actors/trace/real_clock.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

instant trace_time() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

trace::header make_trace_header(const node_identity& identity) {
  return trace::with_clock({.program = TROUPE_VERSION,
                            .mode = "real",
                            .scenario = identity.application,
                            .command = "",
                            .replica = to_string(identity.id()),
                            .replicas = identity.members.size(),
                            .start_time = trace_time(),
                            .members = identity.ids()});
}

} // namespace

node_trace::node_trace(const std::string& path, const node_identity& identity, state_machine& machine)
    : id_(to_string(identity.id())),
      file_(path, make_trace_header(identity), trace::file_sink::open_mode::numbered) {
  recorder_.record_event("start", id_, fmt::format("the node {}", identity.name), trace_time());
  // The tools replay the log on an empty key-value store, unless the trace says that they cannot.
  if (typeid(machine) != typeid(key_value_store))
    recorder_.record_event("state_machine", "", "custom", trace_time());
  else if (serialize(machine) != serialize(*make_key_value_store()))
    recorder_.record_event("state_machine", "", "has initial keys", trace_time());
}

void node_trace::record_exit(const std::string& reason) {
  recorder_.record_event("exit", id_, reason, trace_time());
  recorder_.pause();
  recorder_.flush();
}

std::string node_trace::finish() {
  recorder_.end(trace_time());
  return file_.error();
}

} // namespace troupe::actors
