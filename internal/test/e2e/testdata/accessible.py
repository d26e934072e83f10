"""Usage: accessible.py find|click TEXT

Finds a label on the screen that contains TEXT, or clicks the menu item or button with that name.
"""

import sys

import pyatspi

verb, text = sys.argv[1:]
labels = []


def search(node):
    role = node.getRoleName()
    if role in ("table", "layered pane", "menu bar", "tool bar"):  # The files can be thousands.
        return False
    if verb == "find" and role == "label":
        labels.append(node.name)
        return text in node.name
    if verb == "click" and role in ("menu item", "push button") and node.name.replace("_", "") == text:
        return node.queryAction().doAction(0)
    return any(search(child) for child in node if child)


if not search(pyatspi.Registry.getDesktop(0)):
    sys.exit(f"{text!r} is not on the screen: {labels}")
