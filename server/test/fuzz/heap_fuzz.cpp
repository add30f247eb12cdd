// Searches for the requests that make the heap grow the most. The input makes the choices of the heap
// oracle's generator. Each further hundredth of a bound that an input reaches counts as new coverage, so
// libFuzzer keeps it.

#include "server/test/store/heap_oracle.hpp"
#include "test/fuzz/fuzz.hpp"

#include <cstdio>

namespace troupe::test::heap_fuzz {

namespace {

constexpr std::size_t share_steps = 100;
[[gnu::used, gnu::section("__libfuzzer_extra_counters")]] std::uint8_t reached_shares[share_steps + 1];

void require_none(const std::string& violation) {
  if (!violation.empty())
    std::fprintf(stderr, "%s\n", violation.c_str());
  test::require(violation.empty(), "the heap stays within its bounds");
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  constexpr int max_requests = 16;
  testkit::amplifying_requests generator(std::span(data, size));
  static const auto population = generator.population();
  test::heap_oracle oracle(population);
  if (size % 2 == 1)
    oracle.begin_snapshot();
  for (int n = 0; n < max_requests && generator.has_choices(); ++n) {
    const auto verdict = oracle.check(generator.next());
    require_none(verdict.violation);
    reached_shares[static_cast<std::size_t>(verdict.share * share_steps)] = 1;
  }
  require_none(oracle.check_snapshot());
}

} // namespace

TROUPE_FUZZ_TARGET("heap", fuzz)

} // namespace troupe::test::heap_fuzz
