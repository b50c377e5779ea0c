"""A server on FastMCP 3 or 4 whose tools ask before they pay. It appends each payment to a file."""

import sys

import fastmcp
from fastmcp import Context, FastMCP
from mcp import types
from pydantic import BaseModel

REVISION, PAID = sys.argv[1:]
MESSAGE = "Confirm or change the payment"


class Payment(BaseModel):
    amount: int = 500
    env: str = "prod"


def settle(payment: Payment) -> str:
    with open(PAID, "a") as file:
        print(payment.amount, payment.env, file=file)
    return "receipt"


async def ask_by_request(amount: int, env: str, context: Context) -> str:
    answer = await context.elicit(MESSAGE, Payment)
    return settle(answer.data) if answer.action == "accept" else "not paid"


async def ask_for_retry(amount: int, env: str, context: Context) -> object:
    if context.input_responses:
        answer = context.input_responses["payment"]
        return settle(Payment(**answer.content)) if answer.action == "accept" else "not paid"
    form = types.ElicitRequestFormParams(message=MESSAGE, requested_schema=Payment.model_json_schema())
    return types.InputRequiredResult(input_requests={"payment": types.ElicitRequest(params=form)})


server = FastMCP("payments")
if not fastmcp.__version__.startswith("3."):
    from fastmcp_tasks import TasksExtension

    server.add_extension(TasksExtension())

tool = ask_by_request if REVISION == "2025-11-25" else ask_for_retry
server.tool(tool, name="pay", output_schema=None)
server.tool(tool, name="pay_as_task", output_schema=None, task=True)
server.run(show_banner=False)
