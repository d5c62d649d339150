"""The rules for HTTP apply to a gRPC call by the status that corresponds to its code."""

from typing import Any

# gRPC's retry policy sends the same ticket again. This trailer says that the first try has used that ticket up.
REPEAT_TRAILER = "nemcon-repeat"
# With a negative value, this trailer stops gRPC's retry policy.
PUSHBACK_TRAILER = "grpc-retry-pushback-ms"

# As in google.rpc.Code. CANCELLED has 499 there, but such a call has no answer, and must abort.
HTTP_STATUSES = {
    "OK": 200,
    "INVALID_ARGUMENT": 400,
    "FAILED_PRECONDITION": 400,
    "OUT_OF_RANGE": 400,
    "UNAUTHENTICATED": 401,
    "PERMISSION_DENIED": 403,
    "NOT_FOUND": 404,
    "ALREADY_EXISTS": 409,
    "ABORTED": 409,
    "RESOURCE_EXHAUSTED": 429,
    "UNAVAILABLE": 503,
}


def http_status_of(code: Any) -> int:
    return HTTP_STATUSES.get(getattr(code, "name", ""), 500)
