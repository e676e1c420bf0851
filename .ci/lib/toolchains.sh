# Provides other versions of Rust, and builds for other targets.
# shellcheck shell=bash

ARM64=aarch64-unknown-linux-gnu
# The Rust of release archives, and of the checks for macOS.
RELEASE_RUST=1.94.0
# What `.ci/release` builds on Linux.
STATIC_MASTER=$cache/built-with-$RELEASE_RUST/$(uname -m)-unknown-linux-musl/release/master

# use_rust VERSION TARGET...: switches this stage to a version of Rust, with the standard libraries for more targets.
use_rust() {
  local toolchain=$cache/rust-$1 target packages=(rust "rust-std-$(uname -m)-unknown-linux-gnu")
  if [ "$(uname)" = Linux ] && command -v micromamba >/dev/null; then
    for target in "${@:2}"; do
      toolchain+=-$target
      if [[ $target == *-musl ]]; then
        # conda-forge has no standard library for musl, so Cargo compiles one.
        packages+=(rust-src)
        export RUSTC_BOOTSTRAP=1 CARGO_UNSTABLE_BUILD_STD=std
      else
        packages+=("rust-std-$target")
      fi
    done
    # Its dependencies are a C compiler and a C library, which this machine has.
    install_conda "$toolchain" --no-deps "${packages[@]/%/=$1}"
  else
    rustup toolchain install "$1" --profile minimal --no-self-update
    rustup target add --toolchain "$1" "${@:2}"
    toolchain=$(rustup run "$1" rustc --print sysroot)
  fi
  export PATH="$toolchain/bin:$PATH" CARGO_TARGET_DIR=$cache/built-with-$1
  rustc --version | grep -F "rustc $1"
}

use_oldest_rust() {
  use_rust "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)" "$ARM64"
}

# Provides `cargo zigbuild`. Zig compiles C and links for musl and macOS, without an SDK.
use_zig() {
  [ -x "$cache/zig/bin/pip" ] || python3 -m venv "$cache/zig"
  "$cache/zig/bin/pip" install --quiet --disable-pip-version-check cargo-zigbuild==0.24.1 ziglang==0.14.1
  export PATH="$cache/zig/bin:$PATH" XDG_CACHE_HOME=$cache/zig/cache
}

# build_static TARGET: builds the programs of a release archive for Linux.
build_static() {
  local program
  export CARGO_PROFILE_RELEASE_STRIP=true
  use_rust "$RELEASE_RUST" "$1"
  use_zig
  for program in master server client; do
    # Zig provides musl's startup files. A standard library that Cargo has compiled comes without them.
    cargo-zigbuild rustc --locked --release --target "$1" --package splitbrain --bin "$program" -- -C link-self-contained=no
  done
}

# check_for TARGET OPTION...: runs `cargo check`. The setting skips the C code of mimalloc, which needs a cross compiler.
check_for() {
  cargo check --locked --config "target.$1.mimalloc.rustc-link-lib=[]" --target "$@"
}

install_rust_linters() {
  cargo fmt --version || rustup component add rustfmt
  cargo clippy --version || rustup component add clippy
}

# Sets `master` to the static program of a new release archive, unless the user has named a program.
share_release_build() {
  if [ -z "$master" ]; then
    install_debian python3-venv
    required_stage release .ci/release "$cache/archives"
    master=$STATIC_MASTER
  fi
  "$master" --version
}
