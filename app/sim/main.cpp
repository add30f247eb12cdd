#include "app/sim/program.hpp"

int main(int argc, char** argv) { return troupe::sim::run_simulator(argc, argv); }
