// Crashes under the server's crash report: crashing_apply FAULT during|serving|batch|after|beside

#include "server/common/crash_report.hpp"

#include <sys/resource.h>

#include <csignal>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <thread>

namespace {

volatile bool keeps_recursing = true;
void* volatile allocated = nullptr;

int overflow_stack() {
  volatile char frame[512] = {};
  return keeps_recursing ? overflow_stack() + frame[0] : 0;
}

void crash(const std::string& fault) {
  if (fault == "overflow")
    overflow_stack();
  else if (fault == "throw")
    throw std::runtime_error("uncaught");
  else if (fault == "memory")
    allocated = ::operator new (std::size_t{1} << 62U);
  else if (fault == "abort")
    std::abort();
  else
    std::raise(std::stoi(fault));
}

void apply(const std::string& fault, const std::string& when) {
  const troupe::raft::entry entry{.term = {3}, .index = {42}, .payload = {}};
  troupe::common::set_applying_entry(&entry, when == "batch" ? 5 : 0, when != "serving");
  if (when == "after")
    troupe::common::set_applying_entry(nullptr);
  if (when == "beside")
    std::thread(crash, fault).join();
  else
    crash(fault);
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 3)
    return 2;
  const rlimit no_core_dump{};
  ::setrlimit(RLIMIT_CORE, &no_core_dump);
  troupe::common::install_crash_report("store");
  std::thread(apply, argv[1], argv[2]).join();
}
