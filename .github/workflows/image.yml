# Checks advisories and manifests, builds and tests the image on amd64 and arm64, and publishes it for tags such as v0.2.0.
# The tag of the image has no "v", as in deploy/.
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
      - run: make image test-image IMAGE="$IMAGE-${{ matrix.arch }}"
      - name: Publish the image of this architecture
        if: github.ref_type == 'tag' && vars.IMAGE
        env:
          USER: ${{ secrets.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          echo "$PASSWORD" | docker login --username "$USER" --password-stdin "${IMAGE%%/*}"
          docker push "$IMAGE-${{ matrix.arch }}"

  publish:
    needs: [advisories, manifests, build]
    if: github.ref_type == 'tag' && vars.IMAGE
    runs-on: ubuntu-24.04
    steps:
      - run: echo "IMAGE=${IMAGE/:v/:}" >> "$GITHUB_ENV"
      - env:
          USER: ${{ secrets.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          echo "$PASSWORD" | docker login --username "$USER" --password-stdin "${IMAGE%%/*}"
          docker buildx imagetools create --tag "$IMAGE" "$IMAGE-amd64" "$IMAGE-arm64"
