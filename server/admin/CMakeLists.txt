# troupe-admin. Optimized less than the libraries, which contain the hot paths: here, compile time dominates.
add_compile_options(${troupe_little_optimization})

add_executable(troupe-admin
  admin_client.cpp
  backup.cpp
  backup_directory.cpp
  backup_download.cpp
  backup_set.cpp
  certificates.cpp
  entry_summary.cpp
  login_options.cpp
  main.cpp
  recover.cpp
  slot_coverage.cpp
  status.cpp
  import/checks.cpp
  import/command_keys.cpp
  import/command_stream.cpp
  import/comparison.cpp
  import/expiry_table.cpp
  import/follower.cpp
  import/import.cpp
  import/key_commands.cpp
  import/omissions.cpp
  import/replica_link.cpp
  import/replication.cpp
  import/server_group.cpp
  import/shard_client.cpp
  import/snapshot.cpp
  import/source_reader.cpp
  import/spool_file.cpp
  import/stale_keys.cpp
  import/stream_info.cpp
  import/target_writer.cpp
  import/translation.cpp)
target_link_libraries(troupe-admin
  PRIVATE troupe_server_common troupe_recovery troupe_rdb_reader troupe_resp_client troupe_options)
troupe_precompile(troupe-admin cli)
