#pragma once
// Shows a run on the terminal while it goes on.

#include "app/sim/options.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/runs/run_observer.hpp"

#include <map>
#include <string>

namespace troupe::sim {

/// Prints only with --verbose.
class virtual_run_printer : public run_observer {
 public:
  virtual_run_printer(terminal& console, bool verbose, const run_plan& plan);
  void on_replica_output(replica_id replica, duration since_start, const std::string& line) override;
  void on_event(duration since_start, const std::string& text) override;

 private:
  terminal& console_;
  bool verbose_;
  std::string prefix_;
};

/// Shows the beginning of each replica's output, and a progress bar.
class real_run_printer : public run_observer {
 public:
  real_run_printer(terminal& console, const options& opts, const run_plan& plan, std::size_t run_index);
  real_run_printer(const real_run_printer&) = delete;
  real_run_printer& operator=(const real_run_printer&) = delete;
  ~real_run_printer() override { console_.finished(run_index_); }
  void on_replica_output(replica_id replica, duration since_start, const std::string& line) override;
  void on_event(duration since_start, const std::string& text) override;
  void on_progress(duration since_start, replica_id leader) override;

 private:
  terminal& console_;
  std::size_t run_index_;
  bool verbose_;
  std::string prefix_;
  run_progress state_;
  std::map<replica_id, std::size_t> lines_;
};

} // namespace troupe::sim
