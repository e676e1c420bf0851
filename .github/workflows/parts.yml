# Runs each part of a script in .ci as a job of its own. The script lists its parts, so none can be forgotten here.
name: Parts

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true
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
          parts=$("$SCRIPT" --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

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
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # Some parts compare with the latest release.
          fetch-depth: 0
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow user namespaces, for the tests that run as an ordinary user
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - name: Install micromamba, for the programs that Debian lacks
        if: matrix.part == 'clusters' || matrix.part == 'workflows'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: '"$SCRIPT" "$PART"'
        env:
          PART: ${{ matrix.part }}
