// Smoke test for the installed package: a real node, in the directory `data`.
#include <troupe/node.hpp>

#if defined(CAF_VERSION) || defined(FMT_VERSION) || defined(OPENSSL_VERSION_NUMBER)
#error "the node's header must include neither CAF, fmt nor OpenSSL"
#endif

int main() {
  troupe::node node({.application = "package",
                     .make_state = troupe::actors::make_key_value_store,
                     .name = "a",
                     .initial_cluster = {{"a", "127.0.0.2:7110"}},
                     .data = "data"});
  node.submit({"SET", "k", "v"}).wait();
  return node.submit({"GET", "k"}).get().value == "v" ? 0 : 1;
}
