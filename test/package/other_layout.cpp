// Compiled with _GLIBCXX_DEBUG, which changes the layout of containers. It must not link.
#include <troupe/state_machine.hpp>

int main() { return troupe::command{"GET", "k"}.size() == 2 ? 0 : 1; }
