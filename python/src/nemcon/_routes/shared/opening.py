"""Joins with a shared ticket, and connects the service's driver to the branch."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from ..._core.client import Branch
from ..._core.source import NEEDS_SETTINGS, Borrowed, Source
from ..._effects.join import TIMEOUT_S, Join
from ..._errors import NemconError
from ..joining import refusal_of_join
from .adoption import Adopted, adopt
from .channel import Channel
from .endpoint import Endpoint
from .relay import Relay
from .route import SharedRoute
from .sample import Sample, custom, custom_names_of

OWN_CREATOR = (
    "A shared session can't use connections that the application makes itself, as with creator. "
    "Give the engine a URL and connect_args, and let a listener of do_connect change only the arguments."
)


def open_shared(source: Source, join: Join, deadline: float, fail: Callable[[NemconError], object]) -> SharedRoute:
    if not source.can_share:
        detail = (
            f"The calls of this transaction share a database session, which this service can't join. {NEEDS_SETTINGS}"
        )
        raise NemconError("TICKET_REFUSED", detail)
    # A refusal for load has to precede the join, or the caller could not repeat its call.
    sample = source.begin_with(partial(Sample, source))
    branch = source.run_blocking(lambda: _join(source, join))
    isolation = source.options.isolation or sample.isolation

    def adopt_sample() -> Adopted:
        return adopt(Channel(branch, deadline), sample, isolation, source.options.guard)

    adopted = source.run_blocking(adopt_sample)
    relay = Relay(Channel(branch, deadline), fail)
    database = _connect(source, relay, sample)
    try:
        if not custom(relay.initial_settings).issubset(sample.names):
            custom_names_of(source).learn(relay.initial_settings)
            sample = source.begin_with(partial(Sample, source))
            adopted = source.run_blocking(adopt_sample)
        return SharedRoute(source, database, relay, sample, adopted)
    except BaseException:
        database.release()
        raise


def _join(source: Source, join: Join) -> Branch:
    try:
        branch = join.branch(None, TIMEOUT_S)
    except NemconError as error:
        raise refusal_of_join(error) from error.__cause__
    if branch.participant != source.participant:
        raise NemconError(
            "TICKET_REFUSED",
            f"This ticket is for {branch.participant}, but the service's option participant, or its sidecar, says "
            f"{source.participant}. The caller and the service must name the same participant.",
        )
    return branch


def _connect(source: Source, relay: Relay, sample: Sample) -> Borrowed:
    endpoint = Endpoint(relay, sample.reported)
    try:
        connection, close = source.connect_elsewhere(endpoint.redirect)
    finally:
        endpoint.stop_listening()

    def release() -> bool:
        with suppress(Exception):
            close()
        return relay.failure is None or not relay.failure.retryable

    if not endpoint.has_driver:
        # This connection goes to the database itself, where its writes would be no part of the transaction.
        release()
        raise NemconError("TICKET_REFUSED", OWN_CREATOR)
    relay.is_set_up = True
    return Borrowed(connection, sample.was_autocommit, release, takes_several_statements=False, info=sample.info)
