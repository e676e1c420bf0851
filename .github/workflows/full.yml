name: Full CI

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release:
    uses: ./.github/workflows/parts.yml
    with:
      script: .ci/full
      selection: . == "release"
      timeout-minutes: 60

  full:
    needs: release
    uses: ./.github/workflows/parts.yml
    with:
      script: .ci/full
      selection: . != "release"
      timeout-minutes: 90
