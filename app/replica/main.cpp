#include "app/program.hpp"
#include "app/replica/arguments.hpp"
#include "app/replica/serve.hpp"

#include <csignal>

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN); // keep running if standard error is a closed pipe
  return troupe::app::run_program("troupe-replica", 2, [&] {
    const auto arguments = troupe::app::parse_arguments(argc, argv);
    return arguments ? troupe::app::serve(*arguments) : 0;
  });
}
