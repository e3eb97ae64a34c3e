"""The planted mistakes whose last screens do not lead to them in some design, each with its reason."""

KNOWN_MISSES = {
    "serves-until-push-is-confirmed": "the screen quotes the call of `serves`, but has no room for that function",
}
