# One static binary, which includes the public CA certificates. From the root of the checkout:
#
#   make build && docker build -f docs/deploy/Dockerfile -t srsx .
FROM scratch
# The user owns /data, and a new volume inherits that owner.
COPY --chown=65532:65532 docs/deploy/data /data
COPY bin/srsx /srsx
USER 65532:65532
ENV PROXY_DATA_DIR=/data
VOLUME /data
# RTMP, HTTP, WHIP and WHEP, WebRTC media, SRT, system API; cluster and gossip.
EXPOSE 11935 18080 11985 18000/tcp 18000/udp 20080/udp 12025 12026 12027/tcp 12027/udp
ENTRYPOINT ["/srsx"]
CMD ["agent"]
