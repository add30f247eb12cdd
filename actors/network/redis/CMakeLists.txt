# The Redis protocol: parser, reply encoder and connection state. No socket, thread or clock, and no CAF.
add_library(troupe_redis STATIC
  acl_commands.cpp
  acl_log.cpp
  connection_access.cpp
  login.cpp
  redaction.cpp
  user_directory.cpp
  reply_encoder.cpp
  frontend.cpp
  reply_queue.cpp
  pubsub_commands.cpp
  pubsub.cpp
  client_commands.cpp
  client_admin_commands.cpp
  client_operations.cpp
  partial_reply.cpp
  peer_clients.cpp
  subscriber_feed.cpp
  admin_commands.cpp
  command_commands.cpp
  command_description.cpp
  dispatch_table.cpp
  config_commands.cpp
  connection.cpp
  connection_commands.cpp
  info.cpp
  metrics.cpp
  export_commands.cpp
  parser.cpp
  redis_cluster_commands.cpp
  unsupported_commands.cpp
  script_commands.cpp
  sentinel_commands.cpp
  server_state.cpp
  server_commands.cpp
  settings.cpp
  text.cpp
  topology.cpp
  transaction.cpp
  transaction_commands.cpp)
target_link_libraries(troupe_redis PUBLIC troupe_store troupe_cluster PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_include_directories(troupe_redis SYSTEM PRIVATE ${BOOST_INCLUDE_DIR})
