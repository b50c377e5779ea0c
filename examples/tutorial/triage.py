"""The tutorial's model server. It sends a patient's message to the department whose description is most similar.

It knows nothing of Althing, and is a toy: do not use it for medical decisions.
"""

import argparse
import json
import uuid
from datetime import datetime, timezone
from http.server import BaseHTTPRequestHandler, HTTPServer

import numpy
import onnxruntime
from tokenizers import Tokenizer

DEPARTMENTS = {
    "cardiology": "chest pain, racing heart, high blood pressure",
    "dermatology": "itchy skin, rash, moles",
    "orthopaedics": "broken bone, twisted ankle, back pain",
}


class Model:
    def __init__(self, weights: str, tokenizer: str) -> None:
        self.tokenizer = Tokenizer.from_file(tokenizer).compile()
        self.session = onnxruntime.InferenceSession(weights)
        self.departments = {name: self.embed(description) for name, description in DEPARTMENTS.items()}

    def embed(self, text: str) -> list[float]:
        """The mean of the tokens' vectors, scaled to length 1."""
        encoding = self.tokenizer.encode(text)
        unpadded = encoding.ids[: sum(encoding.attention_mask)]
        tokens = numpy.array([unpadded], dtype=numpy.int64)
        inputs = {
            "input_ids": tokens,
            "attention_mask": numpy.ones_like(tokens),
            "token_type_ids": numpy.zeros_like(tokens),
        }
        mean = self.session.run(None, inputs)[0][0].mean(axis=0)
        return list(mean / numpy.linalg.norm(mean))

    def department(self, message: str) -> str:
        embedding = self.embed(message)
        return max(self.departments, key=lambda name: numpy.dot(self.departments[name], embedding))


def serve(model: Model, port: int) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            message = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(errors="replace")
            department = model.department(message)
            call = {
                "time": datetime.now(timezone.utc).isoformat(),
                "request": str(uuid.uuid4()),
                "model": "triage",
                "prediction": department,
            }
            with open("calls.jsonl", "a") as log:
                print(json.dumps(call), file=log)
            self.send_response(200)
            self.end_headers()
            self.wfile.write(f"{department}\n".encode())

    HTTPServer(("127.0.0.1", port), Handler).serve_forever()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weights", help="all-MiniLM-L6-v2 as an ONNX file")
    parser.add_argument("--tokenizer", default="tokenizer.json")
    parser.add_argument("--port", type=int, default=8000)
    arguments = parser.parse_args()
    serve(Model(arguments.weights, arguments.tokenizer), arguments.port)
