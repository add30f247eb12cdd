#pragma once
// Converts parsed JSON to messages. Private to actors/json.

#include "actors/json/codec.hpp"
#include "actors/json/rapidjson.hpp"

namespace troupe::json {

decode_result read_message(const json_value& root, const directory& replicas, const limits& transport);

} // namespace troupe::json
