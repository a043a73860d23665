# One static binary, which includes the public CA certificates. From the root of the checkout:
#
#   docker build -f docs/deploy/Dockerfile -t srsx .
#
# With --platform linux/arm64, Go compiles for that processor, and nothing is emulated.
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY . .
ARG TARGETARCH
# By default, the version is that in cmd/srsx/VERSION.
ARG VERSION
RUN CGO_ENABLED=0 GOOS=linux GOARCH=$TARGETARCH go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o /srsx ./cmd/srsx

FROM scratch
# The user owns /data, and a new volume inherits that owner.
COPY --chown=65532:65532 docs/deploy/data /data
COPY --from=build /srsx /srsx
USER 65532:65532
ENV PROXY_DATA_DIR=/data
VOLUME /data
# RTMP, HTTP, WHIP and WHEP, WebRTC media, SRT, system API; cluster and gossip.
EXPOSE 11935 18080 11985 18000/tcp 18000/udp 20080/udp 12025 12026 12027/tcp 12027/udp
ENTRYPOINT ["/srsx"]
CMD ["agent"]
