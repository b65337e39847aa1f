# A cluster of three nodes on this machine: docker compose up -d
# NATS clients connect to localhost:4222, 4223 or 4224, and MQTT clients to 1883, 1884 or 1885. The STAN cluster is
# test-cluster. Nobody needs a login: secure.yaml adds TLS and users.
x-node: &node
  image: nats-streaming
  build:
    context: ../../..
    dockerfile: scripts/deploy/container/Dockerfile
  restart: unless-stopped
  read_only: true
  # Allows time for a leadership transfer and the final flush.
  stop_grace_period: 60s
  ulimits:
    nofile: 65536
  networks:
    default:
      # All nodes share this DNS name and discover each other through it.
      aliases: [nodes]

services:
  a:
    <<: *node
    command: >-
      -js -mqtt 1883 -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id a -cluster_peers b,c
    ports: ["4222:4222", "1883:1883", "8222:8222"]
    volumes: [{ type: volume, source: a, target: /data }]
  b:
    <<: *node
    command: >-
      -js -mqtt 1883 -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id b -cluster_peers a,c
    ports: ["4223:4222", "1884:1883", "8223:8222"]
    volumes: [{ type: volume, source: b, target: /data }]
  c:
    <<: *node
    command: >-
      -js -mqtt 1883 -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id c -cluster_peers a,b
    ports: ["4224:4222", "1885:1883", "8224:8222"]
    volumes: [{ type: volume, source: c, target: /data }]

# The services use the long syntax, because Compose reads "a:/data" as a Windows path.
volumes:
  a:
  b:
  c:
