# What goes into the Debian packages beside the programs, which gatehouse_program() installs by component, and how `cpack`
# makes one package of each component. packaging/build does both.

add_subdirectory(manuals)
if(TARGET gatehousectl AND NOT GATEHOUSE_SANITIZE AND NOT GATEHOUSE_FUZZ)
  add_subdirectory(static)
endif()

# All that has to be built before cpack can pack it.
get_property(programs GLOBAL PROPERTY GATEHOUSE_PROGRAMS)
add_custom_target(programs DEPENDS ${programs})

set(PACKAGE_DIR ${CMAKE_CURRENT_BINARY_DIR})
file(READ hardening.conf HARDENING)
file(READ debian/functions.sh FUNCTIONS)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS hardening.conf debian/functions.sh client-protos)

# Two units of one text: the member of this host, and one of several on one host.
set(DESCRIPTION_SUFFIX "")
set(MEMBER_NAME %H)
set(MEMBER_DIRECTORY default)
set(ENVIRONMENT_SUFFIX "")
configure_file(gatehouse-member.service.in ${PACKAGE_DIR}/gatehouse-member.service @ONLY)
set(DESCRIPTION_SUFFIX " (%i)")
set(MEMBER_NAME %i)
set(MEMBER_DIRECTORY %i)
set(ENVIRONMENT_SUFFIX @%i)
configure_file(gatehouse-member.service.in ${PACKAGE_DIR}/gatehouse-member@.service @ONLY)
configure_file(gatehouse-proxy.service.in ${PACKAGE_DIR}/gatehouse-proxy.service @ONLY)
configure_file(gatehouse-drain.service.in ${PACKAGE_DIR}/gatehouse-drain.service @ONLY)
configure_file(gatehouse-backup-verify.service.in ${PACKAGE_DIR}/gatehouse-backup-verify.service @ONLY)

# The units name the programs by absolute path, and the prefix is not known until installation.
foreach(unit member member@ backup-verify proxy drain)
  string(REGEX REPLACE "member@|backup-verify" member component ${unit})
  string(REPLACE drain proxy component ${component})
  install(FILES ${PACKAGE_DIR}/gatehouse-${unit}.service DESTINATION lib/systemd/system COMPONENT ${component})
  install(CODE "set(unit gatehouse-${unit}.service)" SCRIPT RelocateUnit.cmake COMPONENT ${component})
endforeach()
install(FILES gatehouse-proxy.socket DESTINATION lib/systemd/system COMPONENT proxy)
install(FILES gatehouse-backup-verify.timer DESTINATION lib/systemd/system COMPONENT member)
install(PROGRAMS gatehouse-setup DESTINATION bin COMPONENT tools)
file(STRINGS client-protos protos)
list(TRANSFORM protos PREPEND ${CMAKE_SOURCE_DIR}/)
install(FILES ${protos} DESTINATION share/gatehouse/proto COMPONENT tools)
install(DIRECTORY setup DESTINATION share/gatehouse COMPONENT tools)
foreach(component member proxy)
  # The package's postinst copies it to /etc/default.
  install(FILES gatehouse-${component}.default DESTINATION share/gatehouse/default RENAME gatehouse-${component}
    COMPONENT ${component})
endforeach()
foreach(component member proxy tools)
  install(FILES ${CMAKE_SOURCE_DIR}/LICENSE DESTINATION share/doc/gatehouse-${component} RENAME copyright
    COMPONENT ${component})
  install(CODE "set(package gatehouse-${component})" SCRIPT InstallManual.cmake COMPONENT ${component})
endforeach()

if(EXISTS ${CMAKE_SOURCE_DIR}/dashboards)
  # The rules are where gatehouse-setup's Prometheus configuration looks for them.
  install(DIRECTORY ${CMAKE_SOURCE_DIR}/dashboards/prometheus ${CMAKE_SOURCE_DIR}/dashboards/grafana
    DESTINATION share/gatehouse COMPONENT tools FILES_MATCHING PATTERN *.yml PATTERN *.yaml PATTERN *.json)
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME gatehouse)
set(CPACK_PACKAGE_VENDOR Gatehouse)
set(CPACK_PACKAGE_CONTACT "The Gatehouse developers <gatehouse@localhost>")
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_BINARY_DIR}/packages)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL member proxy tools)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_COMPONENT_MEMBER_DESCRIPTION "etcd-compatible key-value store, one node of the cluster
Gatehouse's member speaks etcd 3.7's gRPC, REST and peer protocols and reads and
writes etcd's files: it can replace etcd on the same data directory, and you can
switch back. The service is not started by the package.")
set(CPACK_COMPONENT_PROXY_DESCRIPTION "per-host proxy for etcd v3 clusters
Gatehouse's proxy replaces `etcd grpc-proxy` with the same flags, in
front of any etcd 3.4 to 3.7 cluster: gRPC and REST on one local port, health-
aware balancing, metrics. The service is not started by the package.")
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "tools for Gatehouse and etcd clusters
gatehouse-setup writes the settings of a cluster's members and proxies; the other
tools manage and inspect any etcd v3 cluster.")
foreach(component member proxy tools)
  string(TOUPPER ${component} upper)
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME gatehouse-${component})
  file(GLOB scripts RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} debian/${component}/*)
  foreach(script IN LISTS scripts)
    configure_file(${script} ${PACKAGE_DIR}/${script} @ONLY)
    list(APPEND CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA ${PACKAGE_DIR}/${script})
  endforeach()
endforeach()
set(CPACK_DEBIAN_MEMBER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_PROXY_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_MEMBER_PACKAGE_RECOMMENDS gatehouse-tools)
set(CPACK_DEBIAN_PROXY_PACKAGE_RECOMMENDS gatehouse-tools)
include(CPack)
