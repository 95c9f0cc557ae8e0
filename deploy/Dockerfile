# An image with nothing but the two programs and CA certificates: docker build -f deploy/Dockerfile -t ferrod .
# `cargo xtask package image` makes one without Docker and with a profile-guided server, and reads the instructions after the last FROM.
# `cargo xtask dockerfile` executes the first stage in a fresh Debian root.
# The build needs glibc, for the protoc that raft-proto brings. The programs are built for musl, so they need no libraries.
FROM rust:1-slim-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates musl-tools
# For the bucket of the continuous backup. Only Mozilla's, without those that were added for the network of the build.
RUN mkdir -p /image/etc/ssl/certs /image/usr/share/doc/ca-certificates \
 && cat /usr/share/ca-certificates/mozilla/*.crt >/image/etc/ssl/certs/ca-certificates.crt \
 && cp /usr/share/doc/ca-certificates/copyright /image/usr/share/doc/ca-certificates/copyright
WORKDIR /src
COPY . .
# With rust-toolchain.toml, rustup would download a second compiler.
RUN rm rust-toolchain.toml \
 && target="$(uname -m)-unknown-linux-musl" \
 && rustup target add "$target" \
 && cargo build --release --locked --target "$target" -p ferrod -p ferroctl \
 && mkdir -p /image/usr/local/bin /data \
 && mkdir -m 1777 /image/tmp \
 && cd /image/usr/local/bin \
 && cp "/src/target/$target/release/ferrod" "/src/target/$target/release/ferroctl" . \
 && strip ferrod ferroctl \
 && ln -s ferrod etcd && ln -s ferroctl etcdctl && ln -s ferroctl etcdutl

FROM scratch
COPY --from=build /image /
COPY --from=build --chown=65532:65532 /data /var/lib/etcd
ENV PATH=/usr/local/bin
USER 65532:65532
VOLUME /var/lib/etcd
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
# No flags here and no ETCD_* variables above: the server refuses to start if a setting has both, and users add either, as with etcd's image.
CMD ["ferrod"]
