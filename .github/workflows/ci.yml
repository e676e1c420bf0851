name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    uses: ./.github/workflows/parts.yml
    with:
      script: .ci/run
      # A test that hangs fails after an hour, and must be able to say so.
      timeout-minutes: 90
