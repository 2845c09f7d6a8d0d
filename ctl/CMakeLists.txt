# gatehousectl, the operators' tool. It speaks to clusters by the public contract (rpc.cc).
# For backups and data directories (database_file.cc, data_directory.cc and what includes them) it links rooms of the
# member, which know those files.

gatehouse_library(ctl
  SOURCES auth.cc check_data.cc check_disk.cc check_load.cc command_table.cc compaction.cc completion.cc connections.cc
          data_directory.cc database_file.cc discovery.cc dispatch.cc endpoint.cc findings.cc flags.cc go_text.cc
          help.cc http_get.cc import_v2.cc invocation.cc json.cc key_pair.cc kv.cc lease.cc lock.cc maintenance.cc
          man.cc member.cc migrate.cc migrate_check.cc migrate_directory.cc mirror.cc network.cc output.cc process.cc
          progress.cc restore.cc role.cc rpc.cc service.cc session.cc snapshot.cc snapshot_file.cc statistics.cc table_access.cc
          table_cluster.cc table_key_value.cc table_utility.cc tls.cc txn.cc txn_language.cc user.cc utility.cc
          v2_tree.cc watch.cc watch_language.cc watcher.cc words.cc
  DEPS common_base common_tls proto_etcd
  PRIVATE_DEPS common_codec common_env common_httpio common_log common_loop common_net common_rpc etcd_transcode
               etcd_v2keys_layout etcd member_apply member_backend member_membership member_mvcc member_options
               member_replica member_schema member_snap member_wal resolv PkgConfig::openssl Threads::Threads)
gatehouse_program(gatehousectl SOURCES main.cc DEPS common_env ctl COMPONENT tools)

# A command is over in milliseconds, of which the dynamic loader took a third. It looks each symbol up in one library after the
# other: so those with most symbols come first, and protobuf, which is thousands of them, is linked in where it can be.
if(NOT GATEHOUSE_SANITIZE AND NOT GATEHOUSE_FUZZ)
  find_library(PROTOBUF_ARCHIVE libprotobuf.a)
  if(PROTOBUF_ARCHIVE)
    set_target_properties(gatehousectl PROPERTIES GATEHOUSE_PROTOBUF ${PROTOBUF_ARCHIVE})
  endif()
  target_link_options(gatehousectl PRIVATE "LINKER:--gc-sections,--no-as-needed,-lcrypto,-lstdc++,-lc,-lssl,--as-needed")
endif()

# The completion scripts and manual pages come out of the program itself.
set(pages ${CMAKE_CURRENT_BINARY_DIR}/man)
add_custom_command(TARGET gatehousectl POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E make_directory ${pages}
  COMMAND gatehousectl man ${pages}
  COMMAND gatehousectl completion bash > ${CMAKE_CURRENT_BINARY_DIR}/gatehousectl.bash
  COMMAND gatehousectl completion zsh > ${CMAKE_CURRENT_BINARY_DIR}/_gatehousectl
  COMMAND gatehousectl completion fish > ${CMAKE_CURRENT_BINARY_DIR}/gatehousectl.fish
  VERBATIM)
include(GNUInstallDirs)
install(DIRECTORY ${pages}/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/gatehousectl.bash RENAME gatehousectl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/_gatehousectl DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/gatehousectl.fish
  DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
