# Checks advisories and manifests, builds and tests the image on amd64 and arm64, and publishes it for tags such as v0.2.0.
# The tag of the image has no "v", as in deploy/. The Helm chart is published beside the image, as charts/pleiades, and names that image.
# To publish, set the variable IMAGE of the repository to the image's name with its registry, and the secrets REGISTRY_USER
# and REGISTRY_PASSWORD.
name: image
on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
  schedule:
    - cron: "17 5 * * 1"
permissions:
  contents: read
env:
  IMAGE: ${{ vars.IMAGE || 'pleiades' }}:${{ github.ref_type == 'tag' && github.ref_name || 'main' }}

jobs:
  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - uses: EmbarkStudios/cargo-deny-action@v2

  manifests:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: make manifests

  chart:
    runs-on: ubuntu-24.04
    strategy:
      matrix:
        helm: [v3.19.0, v4.2.0]
    steps:
      - uses: actions/checkout@v5
        with:
          # The test upgrades from the chart of an earlier commit.
          fetch-depth: 0
      - uses: azure/setup-helm@v4
        with:
          version: ${{ matrix.helm }}
      - uses: mamba-org/setup-micromamba@v2
      - run: make test-chart

  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - run: echo "IMAGE=${IMAGE/:v/:}" >> "$GITHUB_ENV"
      - run: make image test-image IMAGE="$IMAGE-${{ matrix.arch }}" PROFILE=${{ github.event_name == 'pull_request' && 'release' || 'dist' }}
      - name: Publish the image of this architecture
        if: github.ref_type == 'tag' && vars.IMAGE
        env:
          USER: ${{ secrets.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          echo "$PASSWORD" | docker login --username "$USER" --password-stdin "${IMAGE%%/*}"
          docker push "$IMAGE-${{ matrix.arch }}"

  publish:
    needs: [advisories, manifests, chart, build]
    if: github.ref_type == 'tag' && vars.IMAGE
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: echo "IMAGE=${IMAGE/:v/:}" >> "$GITHUB_ENV"
      - env:
          USER: ${{ secrets.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          echo "$PASSWORD" | docker login --username "$USER" --password-stdin "${IMAGE%%/*}"
          docker buildx imagetools create --tag "$IMAGE" "$IMAGE-amd64" "$IMAGE-arm64"
          echo "$PASSWORD" | helm registry login --username "$USER" --password-stdin "${IMAGE%%/*}"
          scripts/package-chart "$IMAGE"
          helm push dist/pleiades-*.tgz "oci://${IMAGE%/*}/charts"
