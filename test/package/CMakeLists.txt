# A downstream project that links the installed library.
cmake_minimum_required(VERSION 3.22)
project(troupe_user LANGUAGES CXX)
find_package(Troupe 0.4 REQUIRED)
add_executable(user user.cpp)
target_link_libraries(user PRIVATE Troupe::testkit)
