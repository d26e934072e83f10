"""Usage: accessible.py find|miss|choose|press TEXT

Checks that a label contains TEXT or that none does, or activates the menu item or the dialog's button named TEXT.
"""

import sys

import pyatspi

verb, text = sys.argv[1:]
labels = []

# On connecting, pyatspi asks each program for all its objects, which takes Nemo many seconds in a huge directory.
# If this script gave up before that, the requests of its next runs would pile up, and Nemo would never answer.
TIMEOUT_MS = 5 * 60 * 1000
pyatspi.setTimeout(TIMEOUT_MS, TIMEOUT_MS)


def search(node, in_dialog):
    role = node.getRoleName()
    if role in ("table", "layered pane", "menu bar", "tool bar"):  # The files can be thousands.
        return False
    if verb in ("find", "miss") and role in ("label", "status bar"):
        labels.append(node.name)
        if text in node.name:
            return True
    is_item = verb == "choose" and role == "menu item"
    is_button = verb == "press" and role == "push button" and in_dialog
    if (is_item or is_button) and node.name.endswith(text):  # GTK 4 repeats a label that has a mnemonic.
        return node.queryAction().doAction(0)
    in_dialog = in_dialog or role in ("dialog", "alert")
    return any(search(child, in_dialog) for child in node if child)


if search(pyatspi.Registry.getDesktop(0), False) == (verb == "miss"):
    sys.exit(f"cannot {verb} {text!r}: {labels}")
