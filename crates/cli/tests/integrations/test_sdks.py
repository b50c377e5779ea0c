"""The providers' SDKs and OpenTelemetry's instrumentations make the spans, and a mock on loopback answers."""

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import anthropic
import openai
import pytest
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.instrumentation.genai.anthropic import AnthropicInstrumentor
from opentelemetry.instrumentation.genai.openai import OpenAIInstrumentor
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.util.genai.handler import TelemetryHandler

QUESTION = [{"role": "user", "content": "private prompt"}]


class Api(BaseHTTPRequestHandler):
    """A model that is offered tools asks for one refund, and then answers."""

    def log_message(self, *_):
        pass

    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        self.reply(self.response("completed"))

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        path = self.path.partition("?")[0]
        if path == "/v1/messages/count_tokens":
            return self.reply({"input_tokens": 3})
        if path == "/v1/responses":
            return self.reply(self.response("queued"))

        self.server.answers += 1
        common = {"id": f"answer-{self.server.answers}", "model": request["model"]}
        wants_tool = "tools" in request and len(request["messages"]) == 1
        self.reply(common | (self.message if path == "/v1/messages" else self.completion)(wants_tool))

    def response(self, status):
        fields = {"id": "background-1", "object": "response", "created_at": 1, "model": "safe"}
        return {**fields, "status": status, "output": []}

    def message(self, wants_tool):
        call = {"type": "tool_use", "id": "call-1", "name": "refund", "input": {"amount": 900}}
        return {
            "type": "message",
            "role": "assistant",
            "content": [call if wants_tool else {"type": "text", "text": "done"}],
            "stop_reason": "tool_use" if wants_tool else "end_turn",
            "usage": {"input_tokens": 3, "output_tokens": 2},
        }

    def completion(self, wants_tool):
        call = {"type": "function", "id": "call-1", "function": {"name": "refund", "arguments": '{"amount": 900}'}}
        message = {"role": "assistant", "content": "done", "tool_calls": [call] if wants_tool else None}
        choice = {"index": 0, "finish_reason": "stop", "message": message}
        return {"object": "chat.completion", "created": 1, "choices": [choice]}


@pytest.fixture
def api():
    with ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        server.answers = 0
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@contextmanager
def traced(clinic, instrumentor, resource):
    clinic.propose("authorize-model", "safe")
    clinic.propose("authorize-agent", "booker", "--scope", "max_amount=500")
    headers = {"Authorization": f"Bearer {clinic.token('record')}"}
    exporter = OTLPSpanExporter(f"{clinic.url}/v1/traces", headers=headers)
    provider = TracerProvider(resource=Resource(resource))
    # One batch, however slow the machine is.
    provider.add_span_processor(BatchSpanProcessor(exporter, schedule_delay_millis=600_000))
    instrumentor.instrument(tracer_provider=provider)
    try:
        yield provider
    finally:
        instrumentor.uninstrument()
        provider.shutdown()


def verdicts(clinic):
    records = clinic.lines("records", "find")
    assert "private prompt" not in str(records)
    found = [(it["request"], it.get("subject") or it["model"], it["judgement"]["reason"]) for it in records]
    return sorted(found)


def test_anthropics_calls_count_once_and_its_tool_runner_is_no_agent(clinic, api):
    @anthropic.beta_tool
    def refund(amount: int) -> str:
        """Pays money back."""
        return f"refunded {amount}"

    with traced(clinic, AnthropicInstrumentor(), {"gen_ai.agent.name": "booker"}) as provider:
        telemetry = {"tracer_provider": provider, "traces": {"content_mode": "content"}}
        client = anthropic.Anthropic(base_url=api, api_key="none", max_retries=0, open_telemetry=telemetry)
        client.messages.count_tokens(model="shadow", messages=QUESTION)
        client.messages.create(model="safe", max_tokens=9, messages=QUESTION)
        client.beta.messages.tool_runner(model="safe", max_tokens=9, messages=QUESTION, tools=[refund]).until_done()

    answers = [(f"answer-{number}", "urn:model:safe", "granted") for number in (1, 2, 3)]
    assert verdicts(clinic) == [*answers, ("call-1", "urn:agent:booker", "out-of-scope")]


def test_openais_polls_are_no_calls_and_a_tool_has_its_agent(clinic, api, monkeypatch):
    monkeypatch.setenv("OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT", "SPAN_ONLY")
    tools = [{"type": "function", "function": {"name": "refund"}}]

    with traced(clinic, OpenAIInstrumentor(), {}) as provider:
        client = openai.OpenAI(base_url=f"{api}/v1", api_key="none", max_retries=0)
        started = client.responses.create(model="safe", input="private prompt", background=True)
        for _ in range(5):
            client.responses.retrieve(started.id)

        # This SDK runs no tools, so the application traces them with the instrumentations' own library.
        handler = TelemetryHandler(tracer_provider=provider)
        with handler.invoke_local_agent(agent_name="booker"):
            answer = client.chat.completions.create(model="safe", messages=QUESTION, tools=tools)
            [call] = answer.choices[0].message.tool_calls
            with handler.tool(call.function.name) as run:
                run.tool_call_id = call.id
                run.arguments = json.loads(call.function.arguments)

    assert verdicts(clinic) == [
        ("answer-1", "urn:model:safe", "granted"),
        ("background-1", "urn:model:safe", "granted"),
        ("call-1", "urn:agent:booker", "out-of-scope"),
    ]
