#include "app/check/program.hpp"

int main(int argc, char** argv) { return troupe::check::run_checker(argc, argv); }
