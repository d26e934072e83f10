package render

// FixSeeStatus is the fix of "doctor" for a problem that has no advice of its own.
const FixSeeStatus = "see `lockstep status`"
