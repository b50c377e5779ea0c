"""OpenTelemetry's own exporter delivers traces to a member's server."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.request import Request, urlopen

import pytest
from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor, SpanExportResult
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode


def traced_run():
    finished, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(finished))
    tracer = provider.get_tracer("desk")

    def span(operation, attributes, kind=SpanKind.INTERNAL):
        named = {f"gen_ai.{name}": value for name, value in attributes.items()}
        named["gen_ai.operation.name"] = operation
        return tracer.start_as_current_span(operation, kind=kind, attributes=named)

    with tracer.start_as_current_span("POST /chat"), span("invoke_agent", {"agent.name": "booker"}):
        # The prompt is longer than the 1 MiB that other routes accept.
        prompt = {"input.messages": "private prompt " * 100_000, "response.finish_reasons": ["stop"]}
        with span("chat", {"request.model": "safe", "response.model": "safe-2026-01-01", **prompt}, SpanKind.CLIENT):
            pass
        with span("execute_tool", {"tool.name": "refund", "tool.call.arguments": '{"amount": 900}'}):
            pass
        with span("chat", {"request.model": "shadow"}, SpanKind.CLIENT) as refused:
            refused.set_status(StatusCode.ERROR)
            refused.set_attribute("error.type", "403")
    return finished.get_finished_spans()


@pytest.mark.parametrize("compression", [Compression.NoCompression, Compression.Gzip])
def test_the_calls_in_a_trace_are_recorded(clinic, compression):
    clinic.propose("authorize-model", "safe")
    clinic.propose("authorize-agent", "booker", "--scope", "max_amount=500")

    def export(token):
        headers = {"Authorization": f"Bearer {token}"}
        exporter = OTLPSpanExporter(f"{clinic.url}/v1/traces", headers=headers, compression=compression)
        return exporter.export(traced_run())

    assert export(clinic.token("read")) == SpanExportResult.FAILURE
    assert export(clinic.token("record")) == SpanExportResult.SUCCESS
    chat, refund, attempt = records = clinic.lines("records", "find")
    assert (chat["subject"], chat["judgement"]["reason"]) == ("urn:model:safe", "granted")
    assert (refund["subject"], refund["judgement"]["reason"]) == ("urn:agent:booker", "out-of-scope")
    assert (attempt["model"], attempt["marks"]) == ("shadow", ["event"])
    assert "private prompt" not in str(records)


def test_a_request_to_vllm_is_unjudged_without_a_mapping_and_its_other_spans_are_no_calls(clinic: Any) -> None:
    headers = {"Authorization": f"Bearer {clinic.token('record')}"}
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter(f"{clinic.url}/v1/traces", headers=headers)))
    tracer = provider.get_tracer("vllm.llm_engine")
    tracer.start_span("Load model").end()
    request = {"gen_ai.request.id": "chatcmpl-1", "gen_ai.usage.prompt_tokens": 12, "gen_ai.latency.e2e": 0.8}
    tracer.start_span("llm_request", kind=SpanKind.SERVER, attributes=request).end()

    (record,) = clinic.lines("records", "find")
    assert (record["kind"], "unjudged" in record["marks"]) == ("prediction", True), record


def test_a_batch_that_the_exporter_retries_counts_once(clinic: Any) -> None:
    headers = {"Authorization": f"Bearer {clinic.token('record')}", "Content-Type": "application/x-protobuf"}
    delivered: list[int] = []

    class Proxy(BaseHTTPRequestHandler):
        """Delivers every request, but loses the first response."""

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            with urlopen(Request(f"{clinic.url}/v1/traces", body, headers)) as response:
                delivered.append(response.status)
            self.send_response(504 if len(delivered) == 1 else 200)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        result = OTLPSpanExporter(f"http://127.0.0.1:{proxy.server_port}", timeout=60).export(traced_run())
        proxy.shutdown()

    assert (result, delivered) == (SpanExportResult.SUCCESS, [200, 200])
    assert len(clinic.lines("records", "find")) == 3
