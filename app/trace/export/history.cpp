// Exports the client history for `troupe-check history`.

#include "app/trace/export/exporter.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/check/history/write.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

namespace {

client_history finish_history(history_collector& clients) {
  auto observed = clients.finish();
  if (observed.observations.empty() && observed.operations.empty())
    throw export_error("the trace contains no client requests");
  if (observed.has_other_commands) {
    const auto other = std::find_if(observed.observations.begin(), observed.observations.end(),
                                    [](const auto& op) { return !history::from_command(op.command); });
    throw export_error(fmt::format("histories support only single-key GET, SET, APPEND and DEL, but the "
                                   "trace contains {}; use troupe-check trace instead, or for a server "
                                   "troupe-server-tools trace",
                                   other->command[0]));
  }
  if (observed.is_truncated)
    throw export_error("the trace contains truncated values, but checking APPEND requires complete ones");
  return observed;
}

class history_exporter : public exporter {
 public:
  explicit history_exporter(std::string& out) : out_(out) {}
  void add(const trace_record& record) override { clients_.add(record); }
  void finish() override {
    for (const auto& op : finish_history(clients_).operations)
      history::write(op, out_);
  }

 private:
  std::string& out_;
  history_collector clients_;
};

} // namespace

std::unique_ptr<exporter> to_history(std::string& out) { return std::make_unique<history_exporter>(out); }

} // namespace troupe::trace
