"""Lockstep in Nemo, which runs the extension for Nautilus."""

import os
import runpy

_shared = os.path.join(os.path.dirname(__file__), "../../nautilus-python/extensions/lockstep.py")
LockstepExtension = runpy.run_path(_shared, run_name="lockstep_nemo")["LockstepExtension"]
