"""Lockstep's emblems and context menu in Nautilus and Nemo.

This runs on the file manager's main thread, so it never waits and never touches a file.
`lockstep file-manager` does the work. Package cli/filemanager describes what they exchange.
"""

import json

import gi
from gi.repository import Gio, GLib, GObject

if __name__ == "lockstep_nemo":
    from gi.repository import Nemo as Host
else:
    from gi.repository import Nautilus as Host

GTK4 = Host._version.startswith("4")
try:
    gi.require_versions(dict.fromkeys(("Gdk", "Gtk"), "4.0" if GTK4 else "3.0"))
    from gi.repository import Gdk, Gtk
except ValueError:  # GNOME comes with these bindings, but Nautilus alone does not.
    Gtk = None

COMMAND = ["lockstep"]
EMBLEMS = ("synced", "syncing", "waiting", "attention")
ACTIONS = {"versions": "Versions", "undo": "Undo last change", "link": "Copy link", "free": "Free up space"}
READ_BYTES = 16384  # limits the work between two frames
RESTART_SECONDS = 10


class Helper:
    """A `lockstep file-manager` process, with which lines are exchanged in the background."""

    def __init__(self, args, on_line, on_end):
        self.on_line = on_line
        self.on_end = on_end
        self.partial = b""
        self.unsent = bytearray()
        flags = Gio.SubprocessFlags.STDIN_PIPE | Gio.SubprocessFlags.STDOUT_PIPE
        self.process = Gio.Subprocess.new([*COMMAND, "file-manager", *args], flags)
        self.read()

    def read(self):
        self.process.get_stdout_pipe().read_bytes_async(READ_BYTES, GLib.PRIORITY_LOW, None, self.on_read)

    def on_read(self, pipe, result):
        try:
            data = pipe.read_bytes_finish(result).get_data()
        except GLib.Error:
            data = b""
        if not data:
            self.on_end()
            return
        self.read()
        *lines, self.partial = (self.partial + data).split(b"\n")
        for line in lines:
            self.on_line(line.decode())

    def send(self, line):
        is_writing = bool(self.unsent)
        self.unsent += line.encode() + b"\n"
        if not is_writing:
            GLib.idle_add(self.write)

    def write(self):
        # A pipe that is ready takes 4 KiB without blocking.
        data = GLib.Bytes.new(bytes(self.unsent[:4096]))
        self.process.get_stdin_pipe().write_bytes_async(data, GLib.PRIORITY_DEFAULT_IDLE, None, self.on_written)

    def on_written(self, pipe, result):
        try:
            del self.unsent[: pipe.write_bytes_finish(result)]
        except GLib.Error:
            return  # The process has ended, which on_read reports.
        if self.unsent:
            self.write()


class States:
    """The last reported states of the files that the file manager has loaded."""

    def __init__(self):
        self.files = {}  # weak references, by URI
        self.states = {}
        self.redrawing = set()  # The file manager asks about these only because we told it to.
        self.start()

    def start(self):
        try:
            self.helper = Helper(["emblems"], self.on_line, self.on_end)
        except GLib.Error:
            self.on_end()
        for uri in list(self.files):
            self.send("show", uri)

    def on_end(self):
        self.helper = None
        for uri in list(self.states):
            self.set(uri, "none")
        GLib.timeout_add_seconds(RESTART_SECONDS, self.start)

    def send(self, verb, uri):
        if self.helper:
            self.helper.send(f"{verb} {uri}")

    def file(self, uri):
        reference = self.files.get(uri)
        return reference() if reference else None

    def show(self, file):
        uri = file.get_uri()
        if self.file(uri) != file:
            self.files[uri] = file.weak_ref(self.hide, uri)
        elif uri in self.redrawing:
            self.redrawing.remove(uri)
            return
        self.send("show", uri)

    def hide(self, uri):
        if self.file(uri) is None:  # Otherwise another file has taken its name.
            self.files.pop(uri, None)
            self.states.pop(uri, None)
            self.redrawing.discard(uri)
            self.send("hide", uri)

    def on_line(self, line):
        state, uri = line.split(" ", 1)
        self.set(uri, state)

    def get(self, uri):
        return self.states.get(uri, "none")

    def set(self, uri, state):
        file = self.file(uri)
        if file is not None and state != self.get(uri):
            self.states[uri] = state
            self.redrawing.add(uri)
            file.invalidate_extension_info()


class Action:
    """One use of a menu item. It shows the helper's messages, one at a time."""

    def __init__(self, action, uri):
        if Gtk is None:
            Gio.Subprocess.new([*COMMAND, "file-manager", "--kdialog", action, uri], Gio.SubprocessFlags.NONE)
            return
        self.title = ACTIONS[action]
        self.dialog = None
        self.finished = False
        application = Gio.Application.get_default()
        self.window = application.get_active_window() if application else None
        try:
            self.helper = Helper([action, uri], self.on_line, self.on_end)
        except GLib.Error as error:
            self.show(f"{error.message}. Install Lockstep again.")

    def on_line(self, line):
        message = json.loads(line)
        self.finished = message["kind"] in ("done", "failed")
        link = message.get("link")
        if link and GTK4:
            Gdk.Display.get_default().get_clipboard().set_content(Gdk.ContentProvider.new_for_value(link))
        elif link:
            Gtk.Clipboard.get(Gdk.SELECTION_CLIPBOARD).set_text(link, -1)
        self.show(message["text"], message["kind"], message.get("button"))

    def on_end(self):
        if not self.finished:
            self.show("Lockstep ended unexpectedly. Open Lockstep to see whether anything has changed.")

    def show(self, text, kind="failed", button=None):
        if self.dialog:
            self.dialog.destroy()
        self.dialog = None
        if not text:
            return
        heading = f"{self.title} did not work" if kind == "failed" else self.title
        self.dialog = Gtk.MessageDialog(transient_for=self.window, title="Lockstep", text=heading, secondary_text=text)
        self.dialog.add_button("_Cancel" if kind == "question" else "_Close", Gtk.ResponseType.CANCEL)
        if button:
            self.dialog.add_button("_" + button, Gtk.ResponseType.YES)
        self.dialog.set_default_response(Gtk.ResponseType.CANCEL)
        self.dialog.connect("response", self.on_response, button)
        self.dialog.present()

    def on_response(self, _dialog, response, button):
        if button:
            self.helper.send("yes" if response == Gtk.ResponseType.YES else "no")
        self.show("")


class LockstepExtension(GObject.GObject, Host.InfoProvider, Host.MenuProvider):
    def __init__(self):
        super().__init__()
        self.states = States()

    def update_file_info(self, file):
        uri = file.get_uri()
        if not uri.startswith("file:///"):
            return
        self.states.show(file)
        state = self.states.get(uri)
        if state in EMBLEMS:
            file.add_emblem("emblem-lockstep-" + state)

    def get_file_items(self, *args):
        files = args[-1]  # Before Nautilus 43, and in Nemo, a window comes first.
        if len(files) != 1:
            return []
        file = files[0]
        if self.states.get(file.get_uri()) == "none":
            return []
        items = []
        for action, label in ACTIONS.items():
            item = Host.MenuItem(name="Lockstep::" + action, label=label)
            item.connect("activate", lambda _item, chosen: Action(chosen, file.get_uri()), action)
            items.append(item)
        return items

    def get_background_items(self, *args):
        if args[-1] is not None:
            self.states.send("enter", args[-1].get_uri())
        return []
