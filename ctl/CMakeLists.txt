# gatehousectl, the operators' tool. It speaks to clusters by the public contract (rpc.cc).
# For backups and data directories (database_file.cc, data_directory.cc and what includes them) it links rooms of the
# member, which know those files.

gatehouse_library(ctl COLD
  SOURCES cli/completion.cc cli/discovery.cc cli/dispatch.cc cli/findings.cc cli/flags.cc cli/go_text.cc cli/help.cc
          cli/invocation.cc cli/json.cc cli/man.cc cli/output.cc cli/process.cc cli/progress.cc cli/statistics.cc
          cli/words.cc client/connections.cc client/http_get.cc client/key_pair.cc client/lease_renewer.cc
          client/network.cc client/proxy_probe.cc client/rpc.cc
          client/session.cc client/tls.cc client/watcher.cc commands/auth.cc commands/check_disk.cc commands/check_load.cc
          commands/backup_commands.cc offline/backup.cc offline/backup_reader.cc
          offline/backup_verify.cc offline/backup_prune.cc
          offline/backup_lineage.cc
          commands/command_table.cc commands/compaction.cc commands/endpoint.cc commands/kv.cc commands/lease.cc
          commands/lock.cc commands/maintenance.cc commands/member.cc commands/mirror.cc commands/role.cc
          commands/service.cc commands/snapshot.cc commands/table_access.cc commands/table_cluster.cc
          commands/table_key_value.cc commands/table_utility.cc commands/txn.cc commands/txn_language.cc commands/user.cc
          commands/utility.cc commands/watch.cc commands/watch_language.cc offline/check_data.cc offline/data_directory.cc
          offline/database_file.cc offline/import_v2.cc offline/migrate.cc offline/migrate_check.cc
          offline/packed_snapshot.cc offline/restore.cc offline/salvage.cc offline/snapshot_file.cc offline/v2_tree.cc
          commands/diagnostics.cc commands/usage.cc doctor/certificates.cc doctor/consistency.cc doctor/diagnosis.cc
          commands/autopilot.cc doctor/doctor.cc doctor/metrics_page.cc doctor/sides.cc doctor/survey.cc doctor/exposure.cc
          cert/commands.cc cert/directory.cc cert/x509.cc client/join_probe.cc commands/service_cluster.cc
          commands/service_guard.cc commands/service_remote.cc commands/service_support.cc offline/own_log.cc doctor/services.cc doctor/trust.cc
          commands/single_members.cc
          client/key_cursor.cc commands/rollback.cc offline/backup_changes.cc offline/backup_keys.cc transfer/bursts.cc
          transfer/capacity.cc transfer/change_index.cc
          transfer/changes.cc transfer/cluster_changes.cc transfer/cluster_keys.cc transfer/entry_sorter.cc transfer/export.cc
          transfer/guarded_run.cc transfer/import.cc transfer/json_records.cc transfer/key_file.cc transfer/planner.cc
          transfer/text_input.cc transfer/value_text.cc
  CATCHING_SOURCES offline/migrate_directory.cc
  DEPS common_base common_tls etcd_client etcd_usage_report proto_etcd
  PRIVATE_DEPS common_archive_format common_codec common_env common_httpio common_log common_loop common_net common_rpc etcd_transcode
               etcd_services etcd_ui etcd_v2keys_layout etcd member_apply member_backend member_backup member_membership member_mvcc
               member_options member_replica member_schema member_snap member_url_lookup member_wal PkgConfig::openssl rapidjson Threads::Threads)

gatehouse_program(gatehousectl SOURCES main.cc DEPS common_env ctl COMPONENT tools)

# A command is over in milliseconds, of which the dynamic loader took a third. It looks each symbol up in one library after the
# other: so those with most symbols come first, and protobuf, which is thousands of them, is linked in where it can be.
if(NOT GATEHOUSE_SANITIZE AND NOT GATEHOUSE_FUZZ)
  find_library(PROTOBUF_ARCHIVE libprotobuf.a)
  # With a later protobuf, the archive would need more of Abseil, or belong to another installation.
  if(PROTOBUF_ARCHIVE AND Protobuf_VERSION VERSION_LESS 4)
    set_target_properties(gatehousectl PROPERTIES GATEHOUSE_PROTOBUF ${PROTOBUF_ARCHIVE})
  endif()
  target_link_options(gatehousectl PRIVATE "LINKER:--no-as-needed,-lcrypto,-lc,-lssl,--as-needed")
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
