#include "app/replica/tracing.hpp"

#include "actors/trace/real_clock.hpp"
#include "app/program.hpp"
#include "app/version.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>

namespace troupe::app {

namespace {

instant now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

trace::header make_header(const replica_arguments& args) {
  return trace::with_clock({.program = std::string(version),
                            .mode = "real",
                            .scenario = "",
                            .seed = args.raft.seed,
                            .command = args.command,
                            .replica = to_string(args.directory.self()),
                            .replicas = args.directory.members().size(),
                            .start_time = now(),
                            .members = args.directory.members()});
}

} // namespace

tracing::tracing(const replica_arguments& args)
    : id_(to_string(args.directory.self())), enabled_(!args.trace.empty() || args.trace_memory_mib > 0),
      header_(make_header(args)),
      file_(args.trace.empty() ? std::nullopt
                               : std::optional<trace::file_sink>(std::in_place, args.trace, header_,
                                                                 trace::file_sink::open_mode::numbered)),
      ring_(file_ ? 1 : std::max<std::size_t>(1, args.trace_memory_mib << 20U)),
      recorder_(file_ ? static_cast<trace::sink&>(*file_) : ring_) {
  recorder_.record_event("start", id_, "", now());
}

std::string tracing::dump() {
  if (!enabled_)
    return "trace buffer is disabled (--trace-memory 0)";
  if (file_) {
    recorder_.flush();
    const auto error = file_->error();
    return error.empty() ? fmt::format("trace written to {}", path())
                         : fmt::format("cannot write the trace: {}", error);
  }
  try {
    std::string records;
    recorder_.with_sink_locked([&] { records = ring_.records(); });
    const auto dump_path =
        (temp_directory_path() / fmt::format("troupe-{}-{}-{}.jsonl", id_, ::getpid(), ++dump_count_))
            .string();
    trace::write_new_file(dump_path, header_, records, now());
    return fmt::format("trace buffer dumped to {}", dump_path);
  } catch (const std::exception& exception) {
    return fmt::format("cannot dump the trace buffer: {}", exception.what());
  }
}

void tracing::record_violation(const std::string& message) {
  recorder_.write_unfinished();
  recorder_.record_violation(id_, message, now());
}

std::string tracing::finish() {
  if (!file_)
    return {};
  recorder_.record_event("exit", id_, "", now());
  recorder_.end(now());
  return file_->close();
}

} // namespace troupe::app
