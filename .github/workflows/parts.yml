# Runs each part of a script in .ci as a job of its own. The script lists its parts, so none can be forgotten here.
name: Parts

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true
      selection:
        description: A condition in jq on the name of a part
        type: string
        default: "true"
      timeout-minutes:
        type: number
        required: true

permissions:
  contents: read

env:
  SCRIPT: ${{ inputs.script }}

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - id: list
        run: |
          parts=$("$SCRIPT" --list | jq --raw-input --null-input --compact-output "[inputs | select($SELECTION)]")
          echo "parts=$parts" >>"$GITHUB_OUTPUT"
        env:
          SELECTION: ${{ inputs.selection }}

  part:
    name: ${{ matrix.part }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.timeout-minutes }}
    container:
      # The tests of known bugs need the server versions of Debian 12.
      image: rust:1.95-bookworm
      # The tests use ptrace, namespaces and TUN devices, and need an init process that reaps orphans.
      # A nested Docker engine needs the host's cgroups, and a directory that is not on an overlay.
      options: --privileged --init --cgroupns host --volume /var/lib/docker
    env:
      PART: ${{ matrix.part }}
      USES_RELEASE: ${{ contains(fromJSON('["schema", "docker", "hosts", "clusters"]'), matrix.part) }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory '*'
      - name: Allow user namespaces, for the tests that run as an ordinary user
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - name: Cache the crates and their builds
        if: env.USES_RELEASE == 'false' && matrix.part != 'workflows' && matrix.part != 'readme'
        uses: actions/cache@v4
        with:
          key: ${{ matrix.part }}-${{ hashFiles('**/Cargo.lock', '.cargo/config.toml', '.ci/common.sh', '.ci/lib/toolchains.sh', '.github/workflows/parts.yml') }}
          restore-keys: ${{ matrix.part }}-
          path: |
            /usr/local/cargo/registry
            target/debug
            target/ci/built-with-*
            target/ci/builds/debug
            target/ci/builds/ci/built-*
      - if: env.USES_RELEASE == 'true'
        uses: actions/download-artifact@v4
        with:
          name: archive
          path: target/ci/archives
      - name: Unpack the shared release build
        if: env.USES_RELEASE == 'true'
        run: |
          tar -xzf target/ci/archives/*.tar.gz -C /opt --strip-components=1
          echo MASTER=/opt/bin/master >>"$GITHUB_ENV"
      - name: Start a Docker engine, because that of the runner cannot mount this container's files
        if: matrix.part == 'docker' || matrix.part == 'readme'
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends docker.io
          export DOCKER_HOST=unix:///run/nested-docker.sock
          echo "DOCKER_HOST=$DOCKER_HOST" >>"$GITHUB_ENV"
          setsid --fork dockerd --host "$DOCKER_HOST" --bridge none --iptables=false >/var/log/dockerd.log 2>&1
          timeout 60 sh -c 'until docker info; do sleep 1; done' || { cat /var/log/dockerd.log && false; }
      - name: Install micromamba, for the programs that Debian lacks
        if: matrix.part == 'clusters' || matrix.part == 'workflows' || matrix.part == 'lint'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: '"$SCRIPT" "$PART"'
      - if: matrix.part == 'release'
        uses: actions/upload-artifact@v4
        with:
          name: archive
          path: target/ci/archives
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: times-${{ matrix.part }}
          path: target/ci/times
