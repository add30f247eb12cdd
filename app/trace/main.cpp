#include "app/trace/program.hpp"

int main(int argc, char** argv) { return troupe::trace_app::run_trace_tool(argc, argv); }
