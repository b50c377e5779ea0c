"""Write one agent run as each tracing library reports it. All content is invented.

pip install mlflow-skinny sqlalchemy alembic pandas openinference-instrumentation \
    opentelemetry-sdk opentelemetry-exporter-otlp-proto-common

For Mira Holt, the agent `booker` calls the models `small` and `large`, and the tools `refill`
(for 12) and `refund` (for 9000). Only its outermost span names her.
"""

import json
import os
import tempfile
from pathlib import Path

from google.protobuf.json_format import MessageToDict
from opentelemetry.exporter.otlp.proto.common.trace_encoder import encode_spans
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

os.environ.update(MLFLOW_DISABLE_TELEMETRY="true")

HERE = Path(__file__).resolve().parent
PROMPT = [{"role": "user", "content": "I have chest pain"}]
STEPS = [("small", "refill", 12), ("large", "refund", 9000)]


def tracer_and_exporter():
    exporter, provider = InMemorySpanExporter(), TracerProvider(resource=Resource({}))
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider.get_tracer("desk"), exporter


def write_otlp(name, exporter):
    """One export for each span, as they end: children before their parents."""
    exports = [MessageToDict(encode_spans([span])) for span in exporter.get_finished_spans()]
    (HERE / name).write_text("".join(f"{json.dumps(export)}\n" for export in exports))


def with_opentelemetry():
    tracer, exporter = tracer_and_exporter()

    def span(operation, name, attributes):
        attributes = {f"gen_ai.{key}": value for key, value in attributes.items()}
        attributes["gen_ai.operation.name"] = operation
        return tracer.start_as_current_span(f"{operation} {name}", attributes=attributes)

    with (
        tracer.start_as_current_span("POST /chat", attributes={"user.id": "Mira Holt"}),
        span("invoke_agent", "booker", {"agent.name": "booker", "request.model": "small"}),
    ):
        for model, tool, amount in STEPS:
            with span("chat", model, {"request.model": model, "input.messages": json.dumps(PROMPT)}):
                pass
            arguments = json.dumps({"amount": amount})
            with span("execute_tool", tool, {"tool.name": tool, "tool.call.arguments": arguments}):
                pass
    write_otlp("agent-otel.jsonl", exporter)


def with_openinference():
    from openinference.instrumentation import OITracer, TraceConfig, get_llm_attributes

    plain, exporter = tracer_and_exporter()
    tracer = OITracer(plain, config=TraceConfig())

    @tracer.chain
    def step(model, tool, amount):
        with tracer.start_as_current_span("ChatCompletion", openinference_span_kind="llm") as span:
            span.set_input(PROMPT)
            span.set_attributes(
                get_llm_attributes(
                    model_name=f"{model}-2026-01-01",
                    invocation_parameters={"model": model},
                    input_messages=PROMPT,
                )
            )
            span.set_output("urgent")
        tracer.tool(name=tool)(lambda amount: "done")(amount)

    with tracer.start_as_current_span("booker", openinference_span_kind="agent") as span:
        span.set_attribute("user.id", "Mira Holt")
        for arguments in STEPS:
            step(*arguments)
    write_otlp("agent-openinference.jsonl", exporter)


def with_mlflow():
    import mlflow

    @mlflow.trace(span_type="CHAT_MODEL")
    def chat(model, messages):
        return "urgent"

    @mlflow.trace
    def step(model, tool, amount):
        chat(model, PROMPT)
        mlflow.trace(lambda amount: "done", name=tool, span_type="TOOL")(amount)

    @mlflow.trace(span_type="AGENT")
    def booker(messages):
        mlflow.update_current_trace(metadata={"mlflow.trace.user": "Mira Holt"})
        for arguments in STEPS:
            step(*arguments)

    mlflow.set_tracking_uri("sqlite:///mlflow.db")
    booker(PROMPT)
    mlflow.flush_trace_async_logging()
    trace = json.loads(mlflow.get_trace(mlflow.get_last_active_trace_id()).to_json())
    # Leave out what describes this machine.
    info = trace["info"]
    kept = {name: value for name, value in info["trace_metadata"].items() if "trace" in name}
    info.update(tags={}, trace_metadata=kept)
    (HERE / "agent-mlflow.jsonl").write_text(f"{json.dumps(trace)}\n")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)
        with_opentelemetry()
        with_openinference()
        with_mlflow()
