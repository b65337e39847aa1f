# A cluster of three nodes on this machine: docker compose up -d
# Clients connect to nats://localhost:4222, 4223 or 4224 and name the cluster test-cluster.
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
      -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id a -cluster_peers b,c
    ports: ["4222:4222", "8222:8222"]
    volumes: ["a:/data"]
  b:
    <<: *node
    command: >-
      -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id b -cluster_peers a,c
    ports: ["4223:4222", "8223:8222"]
    volumes: ["b:/data"]
  c:
    <<: *node
    command: >-
      -m 8222 -cluster nats://0.0.0.0:6222 -routes nats://nodes:6222 -no_advertise
      -store file -dir /data/store -clustered -cluster_node_id c -cluster_peers a,b
    ports: ["4224:4222", "8224:8222"]
    volumes: ["c:/data"]

volumes:
  a:
  b:
  c:
