// The counted heap of a shared object, which counts nothing. Only a program can replace `operator new`: a
// plugin's replacement would also get the blocks that the standard library has allocated with its own.
#include "server/store/limits/counted_heap.hpp"

namespace troupe::store::counted_heap {

std::int64_t bytes() { return 0; }

std::int64_t take_peak() { return 0; }

} // namespace troupe::store::counted_heap
