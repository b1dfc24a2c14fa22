# SPDX-License-Identifier: Apache-2.0
# golinks in containers: five nodes, two backends, a balancer, and made-up visitors. They find each other by name.
#
#   docker compose -f examples/compose.yaml up --build
#
# The application is at http://localhost:8080, and the console at http://localhost:2379/ui. Other machines reach neither.

x-node: &node
  build: ..
  networks: [store]
  restart: unless-stopped

x-configuration: &configuration ./golinks/holdfast.conf:/etc/holdfast/holdfast.conf:ro

x-backend: &backend
  build: golinks
  command: python3 app.py --host 0.0.0.0 http://n1:2379 http://n2:2379 http://n3:2379 http://n4:2379 http://n5:2379
  environment:
    GOLINKS_PASSWORD: ${GOLINKS_PASSWORD:-}
  networks: [store, web]
  restart: unless-stopped

services:
  n1:
    <<: *node
    environment: {HOLDFAST_NODE: n1}
    volumes: [*configuration, "n1:/var/lib/holdfast"]
    networks: [store, console]
    ports: ["127.0.0.1:2379:2379"]
  n2:
    <<: *node
    environment: {HOLDFAST_NODE: n2}
    volumes: [*configuration, "n2:/var/lib/holdfast"]
  n3:
    <<: *node
    environment: {HOLDFAST_NODE: n3}
    volumes: [*configuration, "n3:/var/lib/holdfast"]
  n4:
    <<: *node
    environment: {HOLDFAST_NODE: n4}
    volumes: [*configuration, "n4:/var/lib/holdfast"]
  n5:
    <<: *node
    environment: {HOLDFAST_NODE: n5}
    volumes: [*configuration, "n5:/var/lib/holdfast"]

  backend1: *backend
  backend2: *backend

  go:
    build: golinks
    command: haproxy -db -f haproxy.cfg
    init: true
    environment:
      GOLINKS_LISTEN: 0.0.0.0:8080
      GOLINKS_BACKEND_1: backend1:8080
      GOLINKS_BACKEND_2: backend2:8080
      GOLINKS_FOLLOW_NAMES: "yes"
    networks: [web]
    ports: ["127.0.0.1:8080:8080"]
    restart: unless-stopped

  # Remove this service for real use.
  visitors:
    build: golinks
    command: python3 visitors.py http://go:8080
    init: true
    environment:
      GOLINKS_PASSWORD: ${GOLINKS_PASSWORD:-}
    networks: [web]

networks:
  store: {internal: true}
  web: {}
  console: {}  # Docker publishes no port of a container that has only internal networks

volumes: {n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}
