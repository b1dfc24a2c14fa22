# SPDX-License-Identifier: Apache-2.0
# An image with holdfastd, holdfastctl, a shell and tools, which can also stand in for that of etcd. Configuration at /etc/holdfast/holdfast.conf, data in
# the volume /var/lib/holdfast. Build: docker build -t holdfast .   or: podman build -t holdfast .
FROM debian:trixie-slim AS build
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends \
    build-essential pkg-config libsqlite3-dev libconfig-dev libnghttp2-dev libllhttp-dev \
    libprotobuf-c-dev protobuf-c-compiler protobuf-compiler libjansson-dev libc-ares-dev \
    libxxhash-dev libssl-dev libcrypt-dev libjwt-dev zlib1g-dev \
    libzstd-dev libcurl4-openssl-dev libexpat1-dev libedit-dev libyaml-dev && rm -rf /var/lib/apt/lists/*
COPY . /source
# For --version: --build-arg COMMIT=$(git rev-parse --short=12 HEAD)
ARG COMMIT=unknown
RUN make -C /source -j2 COMMIT="$COMMIT" BUILD=/tmp/build install DESTDIR=/image PREFIX=/usr && \
    strip /image/usr/bin/*

# etcd's image runs as root. So kubeadm's keys, and most directories that are mounted for etcd, need --target as-root.
FROM debian:trixie-slim AS as-root
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends \
    libsqlite3-0 sqlite3 libconfig11 libnghttp2-14 libllhttp9.2 libprotobuf-c1 libjansson4 \
    libcares2 libxxhash0 libssl3t64 libjwt2 zlib1g \
    libzstd1 libcurl4t64 libexpat1 libedit2 libyaml-0-2 etcd-client ca-certificates && rm -rf /var/lib/apt/lists/* && \
    groupadd --system --gid 999 holdfast && \
    useradd --system --uid 999 --gid 999 --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast && \
    install -d -o holdfast -g holdfast -m 0750 /var/lib/holdfast /var/log/holdfast /etcd /etcd-data /var/lib/etcd && \
    ln -s /usr/bin/holdfast-etcd /usr/local/bin/etcd && ln -s /usr/bin/etcdctl /usr/local/bin/etcdctl
COPY --from=build /image/usr/bin/ /usr/bin/
COPY etc/holdfast.conf /usr/share/doc/holdfast/holdfast.conf
COPY etc/image/ /usr/libexec/holdfast/
# Makes --dev listen on all interfaces, so that a published port reaches it.
ENV HOLDFAST_CONTAINER=1
VOLUME /var/lib/holdfast
EXPOSE 2379 2380
# A node is healthy if it answers, also without a leader. Otherwise a supervisor would restart the surviving nodes, and
# nodes that wait for the first start.
HEALTHCHECK --interval=5s --timeout=3s --start-period=10s CMD ["/usr/libexec/holdfast/health"]
ENTRYPOINT ["/usr/libexec/holdfast/start"]

FROM as-root
USER holdfast
