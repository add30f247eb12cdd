// Frees 200 MB in small pieces and then allocates one block, twice, as a server would: refilling_heap
// MEGABYTES

#include "server/app/process/resources.hpp"
#include "server/common/crash_report.hpp"
#include "server/common/process.hpp"

#include <string>
#include <vector>

namespace {

constexpr std::size_t megabyte = 1'000'000;
void* volatile allocated = nullptr;

/// Leaves gaps that are too small for a large block.
void fill_and_free() {
  std::vector<void*> pieces(250);
  for (auto& piece : pieces)
    allocated = piece = ::operator new(megabyte);
  for (std::size_t n = 0; n < pieces.size(); ++n)
    if (n % 5 != 0)
      ::operator delete(pieces[n]);
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 2)
    return 1;
  troupe::common::prepare_process(); // links the server's options for the allocator
  troupe::common::install_crash_report("store");
  troupe::app::purge_when_new_fails();
  for (int round = 0; round < 2; ++round) {
    fill_and_free();
    allocated = ::operator new(std::stoul(argv[1]) * megabyte);
    ::operator delete(allocated);
  }
}
