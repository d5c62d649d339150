"""
Gives the branch the isolation level and the settings of a part's pool.

The coordinator refuses a statement that would run under another party's values. So each part sets all that any part has
set, by the same text as Node's parts.
"""

from typing import NamedTuple

from ..._core.sql import LEVELS
from ..._errors import NemconError
from .channel import Channel
from .sample import Sample, settings_query

# A setting that lists the names of those which parts have set.
ADOPTED = "nemcon.adopted"
# These decide who prepares the branch, how its statements are read, or whether the participant's triggers run.
ONLY_COMPARED = (
    *("role", "client_encoding", "standard_conforming_strings"),
    *("session_replication_role", "default_transaction_read_only"),
)


class Adopted(NamedTuple):
    isolation: str
    # The database's number of the branch.
    number: int
    names: list[str]


def adopt(channel: Channel, sample: Sample, isolation: str, has_guard: bool) -> Adopted:
    def ask(kind: str) -> dict[str, str]:
        comment = f"/* nemcon {kind}: {isolation}, guard {'on' if has_guard else 'off'} */"
        query = settings_query([ADOPTED, *sample.names])
        return dict(channel.texts(f"{comment} {query}, ('number', txid_current()::text)"))

    ours = sample.settings
    theirs = ask("join")
    differing = {name for name in ours if ours[name] != theirs[name]}
    if differing & {"server", "database"}:
        raise NemconError("TICKET_REFUSED", "The pool and its participant use different databases.")
    if fixed := [f"{name} ({ours[name]} here, {theirs[name]} there)" for name in ONLY_COMPARED if name in differing]:
        remedy = "Put the pool's values into the participant's address (docs/reference/joined-requests.md)."
        raise NemconError("INVALID_REQUEST", f"The pool and its participant differ in {', '.join(fixed)}. {remedy}")
    if LEVELS.index(theirs["isolation"]) > max(1, LEVELS.index(isolation)):
        # Unless another service has chosen that level, this is a conflict, and the next attempt has the pool's.
        theirs = ask("change")
    names = sorted(differing.union(filter(None, theirs[ADOPTED].split(","))))
    if names:
        settings = [*((name, ours.get(name, "")) for name in names), (ADOPTED, ",".join(names))]
        calls = [f"set_config(${2 * at + 1}, ${2 * at + 2}, true)" for at in range(len(settings))]
        channel.texts(f"SELECT {', '.join(calls)}", [text for setting in settings for text in setting])
    return Adopted(theirs["isolation"], int(theirs["number"]), names)
