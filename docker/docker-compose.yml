# A three-node cluster on one machine, for evaluation:
#     docker-compose -f docker/docker-compose.yml up --build -d
# Open http://127.0.0.1:8081/demo, then `docker kill` a node during a conversation to test failover.
# Works with docker-compose 1.29 and Compose 2. In production, run each node on a separate machine.
version: "2.4"

x-environment: &environment
  EVERDESK_NODES: everdesk-1 everdesk-2 everdesk-3
  # Generated on the shared volume by the first node to start.
  EVERDESK_ADMIN_TOKEN_FILE: /run/everdesk/admin-token
  # The nodes share one machine. Remove this if you give each container a memory limit.
  EVERDESK_DB_CACHE_MIB: "64"

x-node: &node
  image: ${EVERDESK_IMAGE:-everdesk}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # On SIGTERM, a node transfers its leaders and clients, and exits within 10 seconds.
  stop_grace_period: 30s
  # No ulimit is needed: a node raises its open file limit to the engine's maximum, and logs it at startup.
  networks: [cluster]

services:
  everdesk-1:
    <<: *node
    build:
      context: ..
      dockerfile: docker/Dockerfile
    environment:
      <<: *environment
      EVERDESK_ADVERTISE_HOST: everdesk-1
    ports: ["127.0.0.1:${EVERDESK_PORT_1:-8081}:8080"]
    volumes: ["data-1:/data", "shared:/run/everdesk"]

  everdesk-2:
    <<: *node
    environment:
      <<: *environment
      EVERDESK_ADVERTISE_HOST: everdesk-2
    ports: ["127.0.0.1:${EVERDESK_PORT_2:-8082}:8080"]
    volumes: ["data-2:/data", "shared:/run/everdesk"]

  everdesk-3:
    <<: *node
    environment:
      <<: *environment
      EVERDESK_ADVERTISE_HOST: everdesk-3
    ports: ["127.0.0.1:${EVERDESK_PORT_3:-8083}:8080"]
    volumes: ["data-3:/data", "shared:/run/everdesk"]

networks:
  cluster: {}

volumes:
  data-1: {}
  data-2: {}
  data-3: {}
  shared: {}
