"""A stand-in for a model provider that counts the calls that reach it. Its streams last until they are cut.

Only the streams of a model whose name starts with `brief` end by themselves.
"""

import json
import sys
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Provider(ThreadingHTTPServer):
    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.models, self.headers, self.open_streams = [], [], set()
        self.completed_streams, self.requests = [], []


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        # LiteLLM lists some providers' models by itself, at any time.
        if self.path not in ("/v1/models", "/v1/models/user"):
            self.server.requests.append(self.path)
        if self.headers["Upgrade"] == "websocket" and self.headers["Connection"].lower() == "upgrade":
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
            self.wfile.write(self.rfile.readline())
            return
        self.send_response(200)
        self.end_headers()

    def do_DELETE(self):
        self.do_GET()

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.server.requests.append(f"{self.path} {self.headers} {body}")
        request = json.loads(body) if body.startswith(b"{") else {}
        if ":streamGenerateContent" in self.path:
            request |= {"model": self.path.split(":")[0].rpartition("/")[2], "stream": True}
        self.model = model = request.get("model")
        is_brief = str(model).startswith("brief")
        if model == "slow":
            time.sleep(70)
        self.server.models.append(model)
        self.server.headers.append(self.headers)
        self.send_response(500 if model == "broken" else 200)
        is_stream = request.get("stream") and model != "broken"
        self.send_header("Content-Type", "text/event-stream" if is_stream else "application/json")
        if is_stream and not is_brief:  # So that clients can tell a cut from the end.
            self.send_header("Content-Length", str(1 << 30))
        self.end_headers()
        common = {"id": "1", "created": 1, "model": model}
        if not is_stream:
            self.wfile.write(json.dumps(common | self.answer()).encode())
            return
        self.server.open_streams.add(self)
        with suppress(OSError):
            for _ in range(3 if is_brief else 1200):
                self.wfile.write(f"data: {json.dumps(common | self.chunk())}\n\n".encode())
                time.sleep(0.05)
            self.server.completed_streams.append(request)
        self.server.open_streams.remove(self)

    def chunk(self):
        if ":streamGenerateContent" in self.path:
            return {"candidates": [{"content": {"role": "model", "parts": [{"text": "a"}]}}]}
        if self.path.endswith("/responses"):
            place = {"item_id": "1", "output_index": 0, "content_index": 0}
            return {"type": "response.output_text.delta", "delta": "a", **place}
        return {"object": "chat.completion.chunk", "choices": [{"index": 0, "text": "a", "delta": {"content": "a"}}]}

    def answer(self):
        usage = {"prompt_tokens": 3, "completion_tokens": 2, "total_tokens": 5}
        if self.path.endswith("/videos"):
            return {"object": "video", "created_at": 1, "status": "queued"}
        if self.path.endswith("/messages"):
            message = {"type": "message", "role": "assistant", "content": [{"type": "text", "text": "private answer"}]}
            return message | {"stop_reason": "end_turn", "usage": {"input_tokens": 3, "output_tokens": 2}}
        if self.path.endswith("/embeddings"):
            return {"object": "list", "data": [{"object": "embedding", "index": 0, "embedding": [0.5]}], "usage": usage}
        if self.path.endswith("/responses"):
            content = [{"type": "output_text", "text": "private answer", "annotations": []}]
            output = [{"type": "message", "id": "1", "role": "assistant", "status": "completed", "content": content}]
            usage = {"input_tokens": 3, "output_tokens": 2, "total_tokens": 5}
            return {"object": "response", "created_at": 1, "status": "completed", "output": output, "usage": usage}
        message = {"role": "assistant", "content": "private answer"}
        choice = {"index": 0, "finish_reason": "stop", "text": "private answer", "message": message}
        return {"object": "chat.completion", "choices": [choice], "usage": usage}


if __name__ == "__main__":
    Provider(int(sys.argv[1])).serve_forever()
