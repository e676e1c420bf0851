# An image with splitbrain, Python, gdb and a C and C++ compiler, for x86-64 or arm64.
# docs/start/installation.md says how to use it.

ARG RUST_IMAGE=rust:1.94-bookworm
ARG BASE_IMAGE=debian:bookworm-slim

FROM $RUST_IMAGE AS build
WORKDIR /source
COPY . .
RUN cargo install --path . --locked --root /installed

FROM $BASE_IMAGE
RUN apt-get update \
    && apt-get install -y --no-install-recommends g++ gdb make procps python3 tini \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed/bin/ /usr/local/bin/
WORKDIR /work
# The records of failures go to the mounted project, because `docker run --rm` deletes /tmp.
ENV SPLITBRAIN_KEEP_DIR=.splitbrain
# The first process of a container must reap orphans, and cannot die of its own signals.
ENTRYPOINT ["tini", "--"]
CMD ["bash"]
