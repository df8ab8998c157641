# Three nodes on one machine, with TLS and credentials. See docs/operate/containers.md.
name: multiraft

x-container: &container
  image: multiraft:0.3.0-dev
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  depends_on:
    security: {condition: service_completed_successfully}
  environment:
    CLUSTER_SIZE: "3"
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:9090/readyz"]
    interval: 5s
    start_period: 60s
  restart: unless-stopped
  stop_grace_period: 15s
  ulimits:
    nofile: 65536

services:
  # Writes the authority, the gossip key and the admin's token at the first start.
  security:
    <<: *container
    command:
      - sh
      - -c
      - test -e /etc/multiraft/security/admin.token || multiraftctl security init /etc/multiraft/security
    network_mode: none
    volumes: ["security:/etc/multiraft/security"]
  multiraft-0:
    <<: *node
    hostname: multiraft-0
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["state-0:/var/lib/multiraft", "security:/etc/multiraft/security:ro"]
  multiraft-1:
    <<: *node
    hostname: multiraft-1
    ports: ["127.0.0.1:9091:9090"]
    volumes: ["state-1:/var/lib/multiraft", "security:/etc/multiraft/security:ro"]
  multiraft-2:
    <<: *node
    hostname: multiraft-2
    ports: ["127.0.0.1:9092:9090"]
    volumes: ["state-2:/var/lib/multiraft", "security:/etc/multiraft/security:ro"]

volumes:
  security:
  state-0:
  state-1:
  state-2:
