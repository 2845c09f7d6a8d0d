# Metrics. prometheus-cpp's headers stay inside.
gatehouse_library(common_metrics
  SOURCES buckets.cc cell_pool.cc cells.cc families.cc limits.cc metrics.cc process.cc
  DEPS common_base
  PRIVATE_DEPS prometheus-cpp::core)
