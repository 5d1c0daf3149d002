# How long the archive keeps series. The first rule that matches counts, such as {match: '{job="kubelet"}', keep: 90d}.
# See docs/guides/archive.md#retention-by-selector.
default: forever
rules: []
