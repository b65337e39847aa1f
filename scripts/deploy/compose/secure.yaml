# Adds TLS and users. Put ca.pem, cert.pem and key.pem into the folder certificates, set the passwords, and run:
#   docker compose -f compose.yaml -f secure.yaml up -d
x-secure: &secure
  entrypoint: ["/nats-streaming-server", "-c", "/etc/secure.conf"]
  environment:
    ADMIN_PASSWORD: ${ADMIN_PASSWORD:?}
    APP_PASSWORD: ${APP_PASSWORD:?}
    DEVICE_PASSWORD: ${DEVICE_PASSWORD:?}
  volumes: ["../secure.conf:/etc/secure.conf:ro", "./certificates:/etc/nats-secure:ro"]

services:
  a: *secure
  b: *secure
  c: *secure
