"""Write the samples in this directory with their real producers. All content is invented.

pip install pandas duckdb litellm mlflow-skinny sqlalchemy alembic opentelemetry-sdk \
    opentelemetry-exporter-otlp-proto-common

`bedrock.jsonl`, `sagemaker.jsonl` and `openai-batch.jsonl` come from hosted services, so they
follow the documented formats instead.
"""

import json
import os
import queue
import tempfile
from pathlib import Path

os.environ.update(LITELLM_LOCAL_MODEL_COST_MAP="True", MLFLOW_DISABLE_TELEMETRY="true")

HERE = Path(__file__).resolve().parent
ROWS = [("r1", "Mira Holt", 1772619330), ("r2", "Jörg Weiß", 1772619390)]
PROMPT = [{"role": "user", "content": "I have chest pain"}]


def write(name, lines):
    (HERE / name).write_text("".join(f"{line}\n" for line in lines))


def with_pandas():
    import duckdb
    import pandas

    frame = pandas.DataFrame(ROWS, columns=["request_id", "user", "timestamp"])
    frame = frame.assign(model="triage", risk=0.93)
    frame["timestamp"] = pandas.to_datetime(frame["timestamp"], unit="s", utc=True).dt.as_unit("ns")
    for orient in ["columns", "records", "split", "index", "table"]:
        frame.to_json(HERE / f"pandas-{orient}.json", orient=orient)
    frame.to_csv(HERE / "pandas.csv")
    frame.to_csv(HERE / "pandas.csv.gz", index=False, compression={"method": "gzip", "mtime": 0})
    duckdb.from_df(frame).write_parquet(str(HERE / "duckdb.parquet"))


def with_opentelemetry():
    from google.protobuf.json_format import MessageToDict
    from opentelemetry.exporter.otlp.proto.common.trace_encoder import encode_spans
    from opentelemetry.sdk.trace import TracerProvider

    tracer = TracerProvider().get_tracer("desk")
    spans = [tracer.start_span("GET /health")]
    for request, person, time in ROWS:
        attributes = {
            "gen_ai.request.model": "triage",
            "gen_ai.response.id": request,
            "gen_ai.input.messages": json.dumps(PROMPT),
            "gen_ai.output.messages": json.dumps([{"role": "assistant", "content": "urgent"}]),
            "gen_ai.usage.input_tokens": 9,
            "user.id": person,
        }
        spans.append(tracer.start_span("chat", attributes=attributes, start_time=time * 10**9))
        spans[-1].add_event("gen_ai.user.message", PROMPT[0])
    for span in spans:
        span.end()
    write("otlp.jsonl", [json.dumps(MessageToDict(encode_spans(spans)))])
    write("otel-console.json", [span.to_json() for span in spans])


def with_litellm():
    import litellm

    payloads = queue.Queue()
    litellm.success_callback = [lambda call, *_: payloads.put(call["standard_logging_object"])]
    lines = []
    for request, person, time in ROWS:
        litellm.completion("openai/triage", PROMPT, user=person, mock_response="urgent")
        # Fix the id and the time, and leave out a traceback with local paths.
        fixed = {"id": request, "startTime": float(time), "response_cost_failure_debug_info": None}
        lines.append(json.dumps(payloads.get(timeout=60) | fixed))
    write("litellm.jsonl", lines)


def with_mlflow():
    import mlflow

    @mlflow.trace
    def chat(model, messages, request, person):
        metadata = {"mlflow.trace.user": person}
        mlflow.update_current_trace(client_request_id=request, metadata=metadata)
        return "urgent"

    mlflow.set_tracking_uri("sqlite:///mlflow.db")
    lines = []
    for (request, person, _), minute in zip(ROWS, [15, 16], strict=True):
        chat("triage", PROMPT, request, person)
        mlflow.flush_trace_async_logging()
        trace = json.loads(mlflow.get_trace(mlflow.get_last_active_trace_id()).to_json())
        # Fix the time, and leave out what describes this machine.
        info = trace["info"]
        kept = {name: value for name, value in info["trace_metadata"].items() if "trace" in name}
        assert info["request_time"].endswith("Z")
        info.update(request_time=f"2026-03-04T10:{minute}:30Z", tags={}, trace_metadata=kept)
        lines.append(json.dumps(trace))
    write("mlflow.jsonl", lines)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)
        with_pandas()
        with_opentelemetry()
        with_litellm()
        with_mlflow()
