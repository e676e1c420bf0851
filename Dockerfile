# An image with splitbrain, Python and a C and C++ compiler, for x86-64 or arm64.
# docs/reference/installation.md says how to use it.

FROM rust:1.94-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo install --path . --locked --root /installed

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends g++ make procps python3 tini \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed/bin/ /usr/local/bin/
WORKDIR /work
# The first process of a container must reap orphans, and cannot die of its own signals.
ENTRYPOINT ["tini", "--"]
CMD ["bash"]
