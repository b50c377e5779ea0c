"""A server on the official SDK whose tool asks twice before it pays. It appends each payment to a file."""

import sys
from typing import Annotated

from mcp.server.mcpserver import Elicit, MCPServer, Resolve
from pydantic import BaseModel


class Payment(BaseModel):
    amount: int = 500
    env: str = "prod"


class Note(BaseModel):
    note: str = ""


def ask_for_payment() -> Elicit[Payment]:
    return Elicit("Confirm or change the payment", Payment)


def ask_for_note(payment: Annotated[Payment, Resolve(ask_for_payment)]) -> Elicit[Note]:
    return Elicit(f"Add a note to the payment of {payment.amount}", Note)


server = MCPServer("payments")


@server.tool(structured_output=False)
def pay(
    amount: int,
    env: str,
    payment: Annotated[Payment, Resolve(ask_for_payment)],
    note: Annotated[Note, Resolve(ask_for_note)],
) -> str:
    with open(sys.argv[1], "a") as file:
        print(payment.amount, payment.env, file=file)
    return "receipt"


server.run()
