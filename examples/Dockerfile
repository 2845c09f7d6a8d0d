# Both programs on Debian 12:   docker build -t gatehouse -f examples/Dockerfile .   from the top of the tree.
FROM debian:12 AS build
COPY . /gatehouse
WORKDIR /gatehouse
RUN bash -euc 'source tests/lib/dependencies.sh; source tests/lib/build.sh; install_dependencies build; find_llhttp; \
    build_preset release -DGATEHOUSE_TESTS=OFF -DGATEHOUSE_TLS=openssl -- gatehouse-member gatehouse-proxy'

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
      libc-ares2 libfmt9 libgmp10 libjemalloc2 libmbedcrypto7 libmbedtls14 libmbedx509-1 libhogweed6 libnettle8 libnghttp2-14 libprometheus-cpp-core1.0 \
      libprotobuf32 libspdlog1.10 libssl3 libstdc++6 libuv1 libyaml-cpp0.7 zlib1g \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /gatehouse/build/release/bin/gatehouse-member /gatehouse/build/release/bin/gatehouse-proxy /usr/local/bin/
CMD ["gatehouse-member"]
