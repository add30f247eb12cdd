#pragma once
// Converts parsed JSON to messages. Private to actors/network/json.

#include "actors/network/json/codec.hpp"

#include <rapidjson/document.h>

namespace troupe::wire {

using json = rapidjson::Value;

decoded read_message(const json& root, const directory& replicas, const limits& transport);

} // namespace troupe::wire
