// Loads a shared object as Python loads an extension, and calls its `main`. Links neither Troupe nor CAF.
#include <dlfcn.h>

#include <cstdio>

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("usage: run_plugin FILE\n", stderr);
    return 2;
  }
  void* const plugin = dlopen(argv[1], RTLD_NOW | RTLD_LOCAL);
  void* const entry = plugin != nullptr ? dlsym(plugin, "main") : nullptr;
  if (entry == nullptr) {
    std::fprintf(stderr, "run_plugin: %s\n", dlerror());
    return 1;
  }
  return reinterpret_cast<int (*)()>(entry)();
}
