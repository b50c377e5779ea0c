"""Loopback ports, and proxies that can cut a machine's links, slow its server down, or spoil one reply.

Every machine uses the same address for a server, because that address is signed. So a proxy tells its clients apart
by finding the process that owns the other end of the connection.
"""

import itertools
import socket
import struct
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from plan import Fault

LOOPBACK = "127.0.0.1"

NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 1
ALL_STATES = 0xFFFFFFFF
NO_COOKIE = b"\xff" * 8
INODE_OFFSET = 84

ERROR_PAGE = b"HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 12\r\nConnection: close\r\n\r\n<h1>504</h1>"


@dataclass(frozen=True)
class Address:
    private: int
    """The port at which the server listens."""
    public: int
    """The port that other machines use."""


@dataclass(eq=False)
class Connection:
    """Compared by identity, so that no other thread runs while the list of connections is searched."""

    client: socket.socket
    client_port: int
    address: Address
    destination: str
    source: str | None = None
    """The client's machine. It is looked up only while a fault depends on it, because that takes time."""
    awaits_reply: bool = False


class Network:
    def __init__(self, has_proxies: bool, owner_of: Callable[[str], str | None]) -> None:
        self._has_proxies = has_proxies
        self._owner_of = owner_of
        self._reserved: list[socket.socket] = []
        self._connections: list[Connection] = []
        self._cuts: list[Fault] = []
        self._delays: dict[str, float] = {}
        self._reply_fault: Fault | None = None
        self._reply_numbers = itertools.count(1)
        self._healed = threading.Event()

    def address(self, machine: str) -> Address:
        """Reserves an address for a server on the machine."""
        # A socket that is bound but does not listen lets the server bind too, and keeps others from getting the port
        # while the server is down.
        reservation = socket.socket()
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((LOOPBACK, 0))
        self._reserved.append(reservation)
        port = reservation.getsockname()[1]
        if not self._has_proxies:
            return Address(port, port)

        listener = socket.create_server((LOOPBACK, 0))
        address = Address(port, listener.getsockname()[1])
        threading.Thread(target=self._accept, args=(listener, address, machine), daemon=True).start()
        return address

    def cut(self, fault: Fault) -> None:
        self._cuts.append(fault)
        for connection in list(self._connections):
            if any(cut.kind != "cut-silently" for cut in self._cuts_of(connection)):
                _shut(connection.client)

    def slow_down(self, machine: str, seconds: float) -> None:
        """Holds back each reply of the machine's server."""
        self._delays[machine] = seconds

    def spoil_reply(self, fault: Fault) -> None:
        """Counts the replies to the fault's target from now on, and strikes at the one that the fault names."""
        self._reply_fault = fault

    def heal(self) -> None:
        self._reply_fault = None
        self._delays = {}
        self._cuts = []
        # A later cut needs an event that is not set.
        healed = self._healed
        self._healed = threading.Event()
        healed.set()

    def _source_of(self, connection: Connection) -> str | None:
        if connection.source is None and (name := _socket_name(connection.client_port, connection.address.public)):
            connection.source = self._owner_of(name)
        return connection.source

    def _cuts_of(self, connection: Connection) -> list[Fault]:
        cuts = list(self._cuts)
        if not cuts:
            return []
        if self._source_of(connection) is None:
            # The client has exited, and what it has sent must not slip through.
            return cuts
        ends = {connection.source, connection.destination}
        return [cut for cut in cuts if len(ends) == 2 and cut.target in ends and cut.other in (None, *ends)]

    def _may_pass(self, connection: Connection) -> bool:
        """Waits for the end of a silent cut."""
        # Taken before the cuts, so that a healing in between is not missed.
        healed = self._healed
        cuts = self._cuts_of(connection)
        if any(cut.kind != "cut-silently" for cut in cuts):
            return False
        if cuts:
            healed.wait()
        return True

    def _may_reply(self, connection: Connection) -> bool:
        """Waits for as long as the reply is delayed. Returns false if it is lost."""
        time.sleep(self._delays.get(connection.destination, 0))
        fault = self._reply_fault
        if fault is None or self._source_of(connection) != fault.target:
            return True
        if next(self._reply_numbers) != fault.reply:
            return True

        if fault.kind == "hold-reply":
            time.sleep(fault.amount / 1000)
            return True
        if fault.is_cut:
            self.cut(fault)
        return False

    def _accept(self, listener: socket.socket, address: Address, machine: str) -> None:
        while True:
            client, (_, port) = listener.accept()
            connection = Connection(client, port, address, machine)
            threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection: Connection) -> None:
        self._connections.append(connection)
        # If the server is down, the client sees its connection close.
        with connection.client as client, suppress(OSError):
            if self._may_pass(connection):
                with socket.create_connection((LOOPBACK, connection.address.private)) as server:
                    replies = threading.Thread(target=self._pump, args=(connection, server, client), daemon=True)
                    replies.start()
                    self._pump(connection, client, server)
                    replies.join()
            else:
                self._show_error_page(connection)
        self._connections.remove(connection)

    def _show_error_page(self, connection: Connection) -> None:
        for cut in self._cuts_of(connection):
            if cut.kind == "cut-with-504":
                time.sleep(cut.amount / 1000)
                connection.client.sendall(ERROR_PAGE)
                # Closing with an unread request would reset the connection, and lose the page.
                while connection.client.recv(1 << 16):
                    pass

    def _pump(self, connection: Connection, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(1 << 16)) and self._may_pass(connection):
                if source is connection.client:
                    connection.awaits_reply = True
                elif connection.awaits_reply:
                    connection.awaits_reply = False
                    if not self._may_reply(connection):
                        break
                sink.sendall(data)
        # A silent cut also hides that the other end has gone.
        self._may_pass(connection)
        _shut(sink)


def _shut(connection: socket.socket) -> None:
    with suppress(OSError):  # It is closed already.
        connection.shutdown(socket.SHUT_RDWR)


def _socket_name(local_port: int, remote_port: int) -> str | None:
    """The name that the socket between two loopback ports has among a process's open files, unless it is closed.

    This asks the kernel for that one socket, as sock_diag(7) describes. Reading /proc/net/tcp takes far longer.
    """
    address = socket.inet_aton(LOOPBACK).ljust(16, b"\0")
    identity = struct.pack("!HH16s16sI8s", local_port, remote_port, address, address, 0, NO_COOKIE)
    request = struct.pack("=BBxxI", socket.AF_INET, socket.IPPROTO_TCP, ALL_STATES) + identity
    header = struct.pack("=IHHII", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(header + request)
        reply = kernel.recv(4096)

    is_found = struct.unpack_from("=H", reply, 4)[0] == SOCK_DIAG_BY_FAMILY
    inode = struct.unpack_from("=I", reply, INODE_OFFSET)[0] if is_found else 0
    return f"socket:[{inode}]" if inode else None
