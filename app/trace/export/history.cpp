// Exports the client history for `troupe-check history`.

#include "app/trace/export/complete_history.hpp"
#include "app/trace/export/exporter.hpp"
#include "testkit/check/history/write.hpp"

namespace troupe::trace {

namespace {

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
