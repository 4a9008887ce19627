# A cluster of one node beside your tests. This waits until it is ready:
#
#   docker compose -f docs/examples/compose.yaml up --wait
services:
  quorate:
    build:
      context: ../..
      dockerfile: docs/examples/Dockerfile
    # Clients connect to the address in --advertise. localhost:9092 is right for tests on the host. For tests in another
    # service, advertise quorate:9092, or give that service network_mode: "service:quorate".
    command: ["dev", "--nodes", "1", "--dir", "/data", "--listen", "0.0.0.0:9092", "--advertise", "localhost:9092", "--set", "insecure.listeners=EXTERNAL"]
    ports:
      - "127.0.0.1:9092:9092" # only for this host, because clients need no authentication
    volumes:
      - data:/data
volumes:
  data:
