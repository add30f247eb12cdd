// The router's copy of the lease (docs/design/reads.md).

#include "server/replication/read_lease.hpp"

#include <doctest/doctest.h>

namespace troupe::test::read_lease_test {

using namespace std::chrono_literals;

namespace {

struct read_lease_fixture {
  read_lease_fixture() { lease.set_on_demand(true); }
  void renew() {
    lease.begin_renewal(1);
    lease.end_renewal(1, now + replication::read_lease::length);
  }

  instant now{10s};
  duration suspended = 1h; ///< what only the boot clock has counted
  replication::read_lease lease{[this] { return now; }, [this] { return now + suspended; }};
};

} // namespace

TEST_CASE_FIXTURE(read_lease_fixture, "read lease: confirms reads until it expires, and counts them") {
  CHECK_FALSE(lease.confirm_read());
  renew();
  now = now + 59ms;
  CHECK(lease.confirm_read());
  now = now + 1ms;
  CHECK_FALSE(lease.confirm_read());
  CHECK(lease.confirmed_reads() == 1);
}

TEST_CASE_FIXTURE(read_lease_fixture, "read lease: expires while the machine is suspended") {
  lease.begin_renewal(1);
  SUBCASE("before the response") {
    suspended += 60ms;
    lease.end_renewal(1, now + 60ms);
  }
  SUBCASE("after the response") {
    lease.end_renewal(1, now + 60ms);
    suspended += 60ms;
  }
  CHECK_FALSE(lease.confirm_read());
}

TEST_CASE_FIXTURE(read_lease_fixture,
                  "read lease: only reads renew it, ahead of its expiry and one at a time") {
  renew();
  CHECK(lease.confirm_read());
  now = now + 20ms;
  CHECK_FALSE(lease.needs_renewal());
  CHECK(lease.confirm_read());
  CHECK(lease.needs_renewal());
  lease.begin_renewal(2);
  now = now + 20ms;
  CHECK(lease.confirm_read());
  CHECK_FALSE(lease.needs_renewal());
  lease.end_renewal(2, never);
  CHECK(lease.needs_renewal());
}

TEST_CASE_FIXTURE(read_lease_fixture, "read lease: a switch to quorum ends it, despite a pending renewal") {
  renew();
  lease.begin_renewal(2);
  lease.set_on_demand(false);
  lease.end_renewal(2, now + 60ms);
  now = now + 30ms;
  CHECK_FALSE(lease.confirm_read());
  CHECK_FALSE(lease.needs_renewal());
}

} // namespace troupe::test::read_lease_test
