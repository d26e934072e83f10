# See docs/how-to/nas.md.
services:
  lockstep:
    image: localhost/lockstep
    build: { context: .., dockerfile: packaging/Dockerfile }
    container_name: lockstep
    network_mode: host # to find your other machines, and to see who connects
    restart: unless-stopped
    stop_grace_period: 1m
    environment:
      PUID: 1000 # the user and group that own your files
      PGID: 1000
      TZ: Etc/UTC
    volumes:
      - /srv/lockstep/data:/data # keys, settings and history
      - /srv/lockstep/files:/files # your folders
