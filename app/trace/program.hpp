#pragma once
// troupe-trace: inspects trace files. Each subcommand has its own source file.

namespace troupe::trace_app {

/// The program's main function. Returns its exit status.
int run_trace_tool(int argc, char** argv);

} // namespace troupe::trace_app
