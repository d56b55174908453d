# The image of one Everdesk node. Build it from the repository root:
#     docker build -f docker/Dockerfile -t everdesk .
# It uses plain Dockerfile syntax, so it works with any builder. `docker/test.sh` runs the last two stages with a binary from
# the host, or all stages with --compile.
ARG RUST_IMAGE=rust:1.95.0-bookworm
ARG DEBIAN_IMAGE=debian:bookworm-slim

# Build environment. RocksDB needs clang's headers. The image's toolchain is used because rust-toolchain.toml requests
# extra components; scripts/tidy.py checks that the versions match.
FROM ${RUST_IMAGE} AS chef
RUN dpkg -s clang libclang-dev >/dev/null 2>&1 \
 || { apt-get update && apt-get install -y --no-install-recommends clang libclang-dev && rm -rf /var/lib/apt/lists/*; }
ENV RUSTUP_TOOLCHAIN=1.95.0
RUN command -v cargo-chef || cargo install --locked --version 0.1.78 cargo-chef
WORKDIR /src

FROM chef AS plan
COPY . .
RUN cargo chef prepare --recipe-path /recipe.json

FROM chef AS build
# Dependencies, including RocksDB, have their own layer, which is rebuilt only when a manifest changes.
COPY --from=plan /recipe.json /recipe.json
# .cargo configures the allocator's build. Without it, the final build could not reuse the dependency layer.
COPY .cargo .cargo
RUN cargo chef cook --release --locked --workspace --recipe-path /recipe.json
COPY . .
# Profiles need the names of functions, but not those of exception tables and constants.
RUN scripts/build-release.sh --bin everdesk \
 && strip --strip-debug --wildcard -N 'GCC_except_table*' -N 'anon.*' -o /everdesk target/release/everdesk

# Runtime files: the binary, its five shared libraries, root certificates, and busybox for the start script. No package manager.
FROM ${DEBIAN_IMAGE} AS assemble
RUN dpkg -s busybox-static libstdc++6 ca-certificates >/dev/null 2>&1 \
 || { apt-get update && apt-get install -y --no-install-recommends busybox-static libstdc++6 ca-certificates; }
COPY --from=build /everdesk /rootfs/usr/local/bin/everdesk
COPY docker/start.sh docker/rootfs.sh /rootfs/usr/local/lib/everdesk/
# The binary embeds a list of common passwords and an AMR decoder, whose licenses must ship with it.
COPY LICENSE node/services/src/passwords/common.LICENSE web/ui/amr.LICENSE /rootfs/usr/share/doc/everdesk/
COPY docker/everdesk.toml /rootfs/usr/share/doc/everdesk/
RUN sh /rootfs/usr/local/lib/everdesk/rootfs.sh /rootfs /owned

FROM scratch
LABEL org.opencontainers.image.title=everdesk org.opencontainers.image.licenses=Apache-2.0
COPY --from=assemble /rootfs/ /
COPY --from=assemble --chown=10001:10001 /owned/ /
USER 10001:10001
WORKDIR /data
ENV PATH=/usr/local/bin:/bin HOME=/data \
    EVERDESK_DATA_DIR=/data EVERDESK_LISTEN=0.0.0.0:8080
# The node writes nowhere else, so the root file system can be read-only.
VOLUME /data
# Client, peer and admin ports. start.sh opens the last two only when EVERDESK_NODES is set.
EXPOSE 8080 7080 9080
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD ["everdesk", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/lib/everdesk/start.sh"]
