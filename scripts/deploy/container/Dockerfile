# A drop-in replacement for the official nats-streaming image, with the same entry point, arguments and ports.
# Build it from the repository root:
#   docker build -t nats-streaming -f scripts/deploy/container/Dockerfile .

FROM denoland/deno:2.9.6 AS build
# Git provides the commit that the server prints with its version.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates git
WORKDIR /source
COPY . .
RUN deno task compile

# The binary needs glibc.
FROM debian:bookworm-slim
# Probes written for the official Alpine image call wget and nc, and their `sh` knows `[[`.
RUN apt-get update && apt-get install -y --no-install-recommends busybox netcat-openbsd \
  && rm -rf /var/lib/apt/lists/* \
  && ln -s busybox /usr/bin/wget && ln -s busybox /usr/bin/ps \
  && ln -sf bash /usr/bin/sh
RUN groupadd --gid 10001 stan \
  && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /data --shell /usr/sbin/nologin stan \
  && install --directory --owner=10001 --group=10001 /data
COPY --from=build /source/dist/nats-streaming-server /usr/local/bin/
COPY scripts/deploy/container/entrypoint.sh /nats-streaming-server
COPY scripts/deploy/container/healthcheck.sh /usr/local/bin/
# V8 sizes its heap by the container's memory limit, and a busy server polls for I/O more often, in smaller batches.
ENV DENO_USE_CGROUPS=1 DENO_TOKIO_EVENT_INTERVAL=2 DENO_TOKIO_GLOBAL_QUEUE_INTERVAL=1 DENO_TOKIO_MAX_IO_EVENTS_PER_TICK=64
LABEL org.opencontainers.image.title="nats-streaming-deno" \
  org.opencontainers.image.description="A NATS server with durable streams that serves JetStream, NATS Streaming (STAN) and MQTT 5 on one replicated log" \
  org.opencontainers.image.licenses="Apache-2.0"
EXPOSE 4222 8222
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["healthcheck.sh"]
# The entry point drops privileges to user 10001.
ENTRYPOINT ["/nats-streaming-server"]
CMD ["-m", "8222"]
