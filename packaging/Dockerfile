# The container image. See docs/how-to/nas.md. Build it from the top of the source tree:
#
#   docker build -f packaging/Dockerfile -t lockstep .
ARG BASE=debian:13-slim

# packaging/build also takes its version of Go from the next line. Keep it at the latest patch release.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27.3 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
# Docker's older builder sets neither BUILDPLATFORM nor TARGETARCH. A source tree that was copied to a NAS may have lost its modes.
RUN case "$TARGETARCH" in "") target=host ;; arm) target=linux/armv7 ;; *) target=linux/$TARGETARCH ;; esac \
    && bash packaging/build -o /dist -f archive "$target" \
    && mkdir /release \
    && tar -xf /dist/*.tar.gz -C /release --strip-components=1

# This stage is an unpacked release archive. packaging/build replaces it with the one that it has just made.
FROM scratch AS release
COPY --from=build /release /

FROM $BASE
# On a kernel without Landlock, /opt/lockstep/decoders is all that vips and ffmpeg can see. See internal/sandbox.
# Its files are hard links, which take no space as long as they are made in the same layer.
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        ca-certificates tzdata curl libvips-tools libheif-plugin-libde265 libheif-plugin-dav1d ffmpeg \
    && apt-get clean \
    && rm -rf /var/lib/apt/lists/* \
    && mkdir -p /opt/lockstep/decoders /data /files \
    && cp -al --parents /lib* /usr/lib /usr/bin/vips /usr/bin/ffmpeg /etc/ld.so.cache /etc/alternatives /opt/lockstep/decoders \
    && if [ -e /usr/lib64 ]; then cp -al --parents /usr/lib64 /opt/lockstep/decoders; fi \
    && chmod 1777 /data /files
COPY --from=release /lockstep /usr/bin/
COPY --from=release /LICENSE /THIRD_PARTY_LICENSES /usr/share/doc/lockstep/
COPY packaging/container/lockstep packaging/container/lockstep-health /usr/local/bin/
RUN chmod 755 /usr/local/bin/lockstep /usr/local/bin/lockstep-health
ENV HOME=/data USER=lockstep LOCKSTEP_HOME=/data/node LOCKSTEP_FILES=/files LOCKSTEP_ADMIN_LISTEN=:7419
VOLUME /data
EXPOSE 7417 7419
HEALTHCHECK --start-period=2m CMD ["lockstep-health"]
ENTRYPOINT ["lockstep"]
CMD ["daemon"]
