# A project that builds Troupe as a part of itself.
cmake_minimum_required(VERSION 4.4)
project(lost_leader LANGUAGES CXX)

include(FetchContent)
# In your own project, replace SOURCE_DIR with GIT_REPOSITORY and GIT_TAG.
FetchContent_Declare(Troupe SOURCE_DIR ${CMAKE_CURRENT_SOURCE_DIR}/../../..)
FetchContent_MakeAvailable(Troupe)

add_executable(lost_leader ../lost_leader.cpp)
target_link_libraries(lost_leader PRIVATE Troupe::testkit)
