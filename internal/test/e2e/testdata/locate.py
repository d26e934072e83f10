"""Usage: locate.py PATTERN [--press-next]

Prints the screen coordinates of the middle of the first visible element whose whole name matches PATTERN.
With --press-next, it also presses the first button after that element, which is the way to one that has no name.
"""

import re
import sys

import pyatspi


def visible(parent):
    for node in parent:
        if node and node.getState().contains(pyatspi.STATE_SHOWING):
            yield node
            yield from visible(node)


pattern, *flags = sys.argv[1:]
nodes = [node for application in pyatspi.Registry.getDesktop(0) for node in visible(application)]
for i, node in enumerate(nodes):
    if re.fullmatch(pattern, node.name):
        if "--press-next" in flags:
            button = next(later for later in nodes[i + 1 :] if later.getRole() == pyatspi.ROLE_PUSH_BUTTON)
            button.queryAction().doAction(0)
        box = node.queryComponent().getExtents(pyatspi.DESKTOP_COORDS)
        print(box.x + box.width // 2, box.y + box.height // 2)
        sys.exit()
sys.exit(f"the screen shows only {[node.name for node in nodes if node.name]}")
