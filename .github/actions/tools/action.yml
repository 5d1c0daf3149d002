name: tools
description: Prepares a container of Rust for make, which installs the rest with apt and micromamba.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        rustup component add clippy rustfmt
        micromamba create --yes --quiet --prefix /opt/tools --override-channels --channel conda-forge cargo-deny=0.19.0 cargo-nextest=0.9.132
        ln -s /opt/tools/bin/cargo-deny /opt/tools/bin/cargo-nextest /usr/local/bin
