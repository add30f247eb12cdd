#include "actors/node/node_trace.hpp"

#include "actors/state/key_value_store.hpp"
#include "actors/trace/real_clock.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <system_error>

namespace troupe::actors {

namespace {

instant trace_time() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

/// The members are the founders, which are the same in the files of all nodes.
trace::header make_trace_header(const std::string& application, const disk::log_identity& member) {
  return trace::with_clock({.program = TROUPE_VERSION,
                            .mode = "real",
                            .scenario = application,
                            .command = "",
                            .replica = to_string(member.self),
                            .replicas = member.cluster.size(),
                            .start_time = trace_time(),
                            .members = member.cluster});
}

} // namespace

node_trace::node_trace(const checked_options& options, state_machine& machine) : options_(options) {
  if (::access((std::filesystem::path(options.trace_path).parent_path() / ".").c_str(), W_OK) != 0)
    throw std::system_error(errno, std::generic_category(), "cannot create the trace " + options.trace_path);
  // The tools replay the log on an empty key-value store, unless the trace says that they cannot.
  if (typeid(machine) != typeid(key_value_store))
    machine_note_ = "custom";
  else if (serialize(machine) != serialize(*make_key_value_store()))
    machine_note_ = "has initial keys";
}

trace::recorder& node_trace::open(const disk::log_identity& member) {
  const auto& identity = options_.identity;
  id_ = to_string(member.self);
  file_.emplace(options_.trace_path + (options_.is_trace_prefix ? "." + id_ : ""),
                make_trace_header(identity.application, member), trace::file_sink::open_mode::numbered);
  auto& recorder = recorder_.emplace(*file_);
  recorder.record_event("start", id_, fmt::format("the node {}", identity.name), trace_time());
  recorder.record_event("name", id_, identity.name, trace_time());
  if (!machine_note_.empty())
    recorder.record_event("state_machine", "", machine_note_, trace_time());
  return recorder;
}

void node_trace::record_exit(const std::string& reason) {
  if (!recorder_)
    return;
  recorder_->record_event("exit", id_, reason, trace_time());
  recorder_->pause();
  recorder_->flush();
}

std::string node_trace::finish() {
  if (!recorder_)
    return {};
  recorder_->end(trace_time());
  return file_->error();
}

} // namespace troupe::actors
