# Builds the image of packaging/image on any machine with Docker. From the top of the tree:
#
#   docker build -f examples/Dockerfile -t gatehouse:0.7.0 .
#   docker build -f examples/Dockerfile -t gatehouse:0.7.0-nonroot --target nonroot .
FROM debian:12 AS build
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY . /gatehouse
WORKDIR /gatehouse
RUN cmake/install-dependencies && cmake/install-toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
RUN packaging/archive
RUN packaging/image build/dist/*.tar.gz --rootfs rootfs.tar && mkdir rootfs && tar -xf rootfs.tar -C rootfs
RUN cp -a rootfs nonroot && chown 2379:2379 nonroot/var/lib/etcd nonroot/var/etcd

FROM scratch AS settings
ENV PATH=/usr/local/bin
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

FROM settings AS nonroot
COPY --from=build /gatehouse/nonroot /
USER 2379:2379
WORKDIR /var/lib/etcd

# The default runs as root, which kubeadm's static pod requires.
FROM settings
COPY --from=build /gatehouse/rootfs /
WORKDIR /var/lib/etcd
