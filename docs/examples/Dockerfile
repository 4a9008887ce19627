# A cluster of one node, for tests and development. In the root directory of the repository:
#
#   docker build -t quorate -f docs/examples/Dockerfile .
#   docker run -p 127.0.0.1:9092:9092 quorate
#
# Clients then use localhost:9092. For another address, run: quorate dev ... --advertise HOST:PORT, as in compose.yaml.
# Clients need no authentication (insecure.listeners), so publish the port only on a trusted network.
FROM golang:1.26 AS build
WORKDIR /src
COPY . .
RUN make build && mkdir /data

FROM scratch
COPY --from=build /src/bin/quorate /quorate
COPY --from=build --chown=65532:65532 /data /data
USER 65532:65532
VOLUME /data
EXPOSE 9092
# The command succeeds when a controller and every broker answer.
HEALTHCHECK --interval=2s --timeout=5s --start-period=30s CMD ["/quorate", "group", "list", "--timeout", "4s"]
ENTRYPOINT ["/quorate"]
CMD ["dev", "--nodes", "1", "--dir", "/data", "--listen", "0.0.0.0:9092", "--advertise", "localhost:9092", "--set", "insecure.listeners=EXTERNAL"]
