// Smoke test for the installed package: a real node, in the directory `data`.
#include "counter.hpp"

#include <troupe/node.hpp>

#if defined(CAF_VERSION) || defined(FMT_VERSION) || defined(OPENSSL_VERSION_NUMBER)
#error "the node's header must include neither CAF, fmt nor OpenSSL"
#endif

int main() {
  troupe::typed_node<counter> node(
      {.application = "package", .name = "a", .initial_cluster = {{"a", "127.0.0.2:7110"}}, .data = "data"});
  const auto total = node.submit(increment{}).get();
  int seen = 0;
  node.with_state([&](const counter& state) { seen = state.total; }).wait();
  return total == seen ? 0 : 1;
}
