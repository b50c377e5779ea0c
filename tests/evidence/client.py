"""Requests to a member's server, as a program on that machine makes them."""

from http.client import HTTPConnection, HTTPException

from deployment import Deployment
from network import LOOPBACK


def request(deployment: Deployment, member: str, path: str, json_lines: str | None = None) -> str | None:
    """Posts the lines, or else gets the path. Returns the body of a 200, and `None` after anything else."""
    connection = HTTPConnection(LOOPBACK, deployment.addresses[member].private, timeout=10)
    headers = {"Authorization": f"Bearer {deployment.tokens[member]}", "Content-Type": "application/x-ndjson"}
    try:
        connection.request("GET" if json_lines is None else "POST", path, json_lines, headers)
        response = connection.getresponse()
        body = response.read().decode()
    except (OSError, HTTPException):
        return None
    finally:
        connection.close()
    return body if response.status == 200 else None
