// Exports the client history for `troupe-check history`.

#include "app/trace/export/exporter.hpp"
#include "app/trace/export/told.hpp"
#include "testkit/check/history/write.hpp"

namespace troupe::trace {

namespace {

class told_history : public exporter {
 public:
  explicit told_history(std::string& out) : out_(out) {}
  void take(const record& r) override { clients_.take(r); }
  void finish() override {
    for (const auto& o : take_whole_history(clients_).operations)
      history::write(o, out_);
  }

 private:
  std::string& out_;
  history_collector clients_;
};

} // namespace

std::unique_ptr<exporter> to_history(std::string& out) { return std::make_unique<told_history>(out); }

} // namespace troupe::trace
