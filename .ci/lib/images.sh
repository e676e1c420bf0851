# Makes stand-ins for Docker's base images, so that no registry is needed. Containers get no network, so the images bring
# their packages.
# shellcheck shell=bash

# All that the Dockerfiles install.
PACKAGES=(g++ gdb git gosu make procps python3 python3-redis redis-server tini)
DEBIAN=splitbrain-ci/debian
RUST=splitbrain-ci/rust

# build_image TAG OPTION...
build_image() {
  local log
  log=$(docker build --network none --build-arg BASE_IMAGE=$DEBIAN --build-arg RUST_IMAGE=$RUST --tag "$@" 2>&1) ||
    { tail -n 30 <<<"$log" && false; }
}

make_debian() {
  local root=$cache/debian
  docker info >/dev/null || return "$NOT_RUN"
  [ -z "$(docker images --quiet --filter "label=packages=${PACKAGES[*]}" $DEBIAN)" ] || return 0
  install_debian debootstrap dpkg-dev
  rm -rf --one-file-system "$root"
  debootstrap --variant=minbase bookworm "$root"
  chroot "$root" sh -c "apt-get clean && apt-get install -qq --download-only --no-install-recommends ${PACKAGES[*]}"
  mkdir "$root/packages"
  mv "$root"/var/cache/apt/archives/*.deb "$root/packages"
  (cd "$root/packages" && dpkg-scanpackages . >Packages)
  echo 'deb [trusted=yes] file:/packages ./' >"$root/etc/apt/sources.list"
  rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*.bin
  tar -cC "$root" . | docker import --change "LABEL packages=\"${PACKAGES[*]}\"" - $DEBIAN
}
