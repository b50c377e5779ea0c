"""The machines of each deployment, as data."""

from dataclasses import dataclass
from typing import Literal

Store = Literal["host", "replica", "token", "database", "node", "none"]
"""Where a machine has its ledger. `token` is a replica with a read token, and `none` a client with ALTHING_URL."""

HOST = "a"
DATABASE = "db"
"""The name of PostgreSQL, wherever a machine's name can stand."""


@dataclass(frozen=True)
class Machine:
    name: str
    member: str
    store: Store
    has_server: bool = False
    upstream: str | None = None
    """The server that has given this machine a token."""


@dataclass(frozen=True)
class Layout:
    machines: tuple[Machine, ...]
    """Each member's main machine, which has the member's name."""
    watchable: tuple[Machine, ...]
    """The machines that a seed may watch, repeated by weight. A further machine exists only if it is watched."""


def _main(member: str, store: Store, has_server: bool) -> Machine:
    return Machine(member, member, store, has_server)


_HOST = _main(HOST, "host", True)
_DATABASE_HOST = _main(HOST, "database", True)
_SERVERLESS_HOST = _main(HOST, "host", False)
_B = _main("b", "replica", True)
_C = _main("c", "replica", True)
_SERVERLESS_B = _main("b", "replica", False)
_SERVERLESS_C = _main("c", "replica", False)
_DATABASE_C = _main("c", "database", False)
_GPU = Machine("gpu", "c", "replica")
_DATABASE_GPU = Machine("gpu", HOST, "database")
_APP = Machine("app", "c", "none", upstream="c")
_EDGE = Machine("edge", "c", "token", upstream="c")

LAYOUTS = {
    "servers": Layout((_HOST, _B, _C), (_C, _C, _GPU, _GPU, _HOST)),
    "serverless": Layout((_HOST, _SERVERLESS_B, _SERVERLESS_C), (*[_SERVERLESS_C] * 4, _HOST)),
    "clients": Layout((_HOST, _B, _C), (_APP, _APP, _EDGE)),
    "host-database": Layout((_DATABASE_HOST, _B, _C), (*[_DATABASE_GPU] * 3, _DATABASE_HOST, _C)),
    "all-database": Layout(
        (_DATABASE_HOST, _main("b", "database", False), _DATABASE_C), (*[_DATABASE_C] * 4, _DATABASE_HOST)
    ),
    "cluster": Layout(tuple(_main(member, "node", True) for member in "abcd"), (_main("c", "node", True),)),
    "shared-store": Layout(tuple(_main(member, "database", False) for member in "abc"), (_DATABASE_C,)),
    "alone": Layout((_SERVERLESS_HOST,), (_SERVERLESS_HOST,)),
    "four-servers": Layout((_HOST, _B, _C, _main("d", "replica", True)), (_C,)),
    "one-host": Layout((_HOST, _SERVERLESS_B, _SERVERLESS_C), (_HOST,)),
    "one-peer": Layout((_HOST, _B, _SERVERLESS_C), (_HOST, _B)),
}
