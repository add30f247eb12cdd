// A replica for process_cluster_test.cpp. It answers each line after a second, with a random number.
#include <chrono>
#include <future>
#include <iostream>
#include <random>
#include <string>
#include <thread>

int main() {
  using namespace std::chrono_literals;
  std::cout << "{hello}\n";
  for (std::string line; std::getline(std::cin, line);) {
    auto number = std::async(std::launch::async, [] {
      std::this_thread::sleep_for(1s);
      return std::random_device()();
    });
    while (number.wait_for(300ms) != std::future_status::ready) {
    }
    std::cout << '{' << number.get() << "}\n";
  }
}
