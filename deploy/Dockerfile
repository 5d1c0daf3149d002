# syntax=docker/dockerfile:1
# make image
FROM node:22-bookworm-slim AS node

FROM rust:1.95-bookworm AS build
COPY --from=node /usr/local /opt/node
ENV PATH=$PATH:/opt/node/bin
WORKDIR /src
COPY . .
ARG PLEIADES_COMMIT
ARG PROFILE=dist
RUN make build PROFILE=$PROFILE && \
    install -D bin/pleiades /out/pleiades && \
    strip --strip-debug /out/pleiades

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libstdc++6 && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /out/pleiades /usr/local/bin/pleiades
USER 65532:65532
EXPOSE 9090 9095
ENTRYPOINT ["/usr/local/bin/pleiades"]
