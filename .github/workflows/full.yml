name: Full CI

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/parts.yml
    with:
      script: .ci/full
      timeout-minutes: 240
