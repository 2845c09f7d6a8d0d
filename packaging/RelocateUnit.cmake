# Runs at installation: makes the installed systemd unit `unit` refer to the prefix instead of /usr.
get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
set(installed "$ENV{DESTDIR}${prefix}/lib/systemd/system/${unit}")
file(READ "${installed}" text)
if(prefix MATCHES " ")
  string(REGEX REPLACE "/usr/bin/gatehouse[a-z-]*" "\"\\0\"" text "${text}")
endif()
string(REGEX REPLACE "([=: \"])/usr/(bin|share/doc)/gatehouse" "\\1${prefix}/\\2/gatehouse" text "${text}")
file(WRITE "${installed}" "${text}")
