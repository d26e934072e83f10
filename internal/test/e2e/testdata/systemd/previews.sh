# Runs the packaged system unit, and asks it for the previews that need vips and ffmpeg.
. /in/lib.sh
service=lockstep@anna
ctl() { systemctl "$@"; }
as_anna() { setpriv --reuid anna --regid anna --clear-groups env HOME=/home/anna "$@"; }
api() { curl -sS -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -d "$2" "127.0.0.1:7418/api/v1/$1"; }
# says TEXT OPERATION BODY fails, and shows the answer, unless that contains the text.
says() {
  local answer
  answer=$(api "$2" "$3")
  [[ $answer == *"$1"* ]] || { echo "$answer"; return 1; }
}
# The base64 of a JPEG starts with /9j/.
has_picture() { says '"jpeg":"/9j/' thumbnail "{\"target\": {\"folder\": \"photos\", \"rel\": \"$1\"}}"; }

install -m755 /in/lockstep /usr/bin/lockstep
install -m644 /in/lockstep@.service /etc/systemd/system/
mkdir /etc/systemd/system/lockstep@.service.d
printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/lockstep@.service.d/container.conf
ctl daemon-reload
install -d -o anna -g anna /home/anna /home/anna/photos
cp --sparse=always /in/long.mp4 /in/plain.heic /home/anna/photos/
chown anna: /home/anna/photos/*

step "it syncs a photo and a video of 2 GB"
as_anna lockstep machine init --name nas --listen 127.0.0.1:7417
ctl start --job-mode=ignore-dependencies "$service"
expect MemoryDenyWriteExecute yes
as_anna lockstep folder add /home/anna/photos
as_anna lockstep wait --timeout 3m

step "doctor says that the decoders work"
token=$(as_anna lockstep ui --json | sed 's/.*"token":"\([^"]*\)".*/\1/')
says "vips and ffmpeg make previews" doctor '{}'

step "both files get a picture"
has_picture plain.heic
has_picture long.mp4
ctl stop "$service"
expect Result success
echo "all checks passed"
