gatehouse_fuzz(fuzz_sightings
  SOURCES sightings_fuzz.cc
  DEPS proxy_templates
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus
  SECONDS 5)
