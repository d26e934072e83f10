# This file is untested. See docs/reference/platforms.md. Build it from the top of the source tree:
#
#   docker build -f packaging/Dockerfile -t lockstep .
#
# packaging/build also takes its version of Go from the next line. Keep it at the latest patch release.
FROM golang:1.27.3 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w" -o /lockstep ./cli/lockstep

FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends libvips-tools libheif-plugin-libde265 ffmpeg \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /lockstep /usr/bin/lockstep
COPY LICENSE /usr/share/doc/lockstep/copyright
COPY daemon/web/ui/static/third_party/*.txt /usr/share/doc/lockstep/
RUN useradd --uid 1000 --create-home --home-dir /data lockstep
USER 1000:1000
ENV HOME=/data LOCKSTEP_HOME=/data/node
WORKDIR /data
VOLUME /data
EXPOSE 7417
ENTRYPOINT ["lockstep"]
CMD ["daemon"]
