# Three nodes on one machine, with TLS and credentials. See docs/operate/containers.md.
name: multiraft

x-container: &container
  image: multiraft:0.6.0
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
  # Creates the admin directory at the first start, and updates the directory of each node at
  # every start. No node sees the CA keys or the admin's token.
  security:
    <<: *container
    command:
      - sh
      - -ec
      - |
        cd /etc/multiraft
        test -e security/admin.token || multiraftctl security init security
        multiraftctl security node security --out nodes/0 --hosts multiraft-0
        multiraftctl security node security --out nodes/1 --hosts multiraft-1
        multiraftctl security node security --out nodes/2 --hosts multiraft-2
    network_mode: none
    volumes:
      - security:/etc/multiraft/security
      - security-0:/etc/multiraft/nodes/0
      - security-1:/etc/multiraft/nodes/1
      - security-2:/etc/multiraft/nodes/2
  multiraft-0:
    <<: *node
    hostname: multiraft-0
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["state-0:/var/lib/multiraft", "security-0:/etc/multiraft/security:ro"]
  multiraft-1:
    <<: *node
    hostname: multiraft-1
    ports: ["127.0.0.1:9091:9090"]
    volumes: ["state-1:/var/lib/multiraft", "security-1:/etc/multiraft/security:ro"]
  multiraft-2:
    <<: *node
    hostname: multiraft-2
    ports: ["127.0.0.1:9092:9090"]
    volumes: ["state-2:/var/lib/multiraft", "security-2:/etc/multiraft/security:ro"]

volumes:
  security:
  security-0:
  security-1:
  security-2:
  state-0:
  state-1:
  state-2:
