#!/usr/bin/python3
"""The command `model-server --port PORT` of the test's model image: sentence embeddings, served by gunicorn."""

import json
import sys

import onnxruntime
from gunicorn.app.base import BaseApplication
from tokenizers import Tokenizer


class Embeddings:
    def __init__(self):
        onnxruntime.disable_telemetry_events()
        self.tokenizer = Tokenizer.from_file("/model/tokenizer.json").compile()
        self.model = onnxruntime.InferenceSession("/model/onnx/model.onnx")

    def embed(self, text):
        tokens = self.tokenizer.encode(text)
        inputs = {
            "input_ids": [tokens.ids],
            "attention_mask": [tokens.attention_mask],
            "token_type_ids": [tokens.type_ids],
        }
        (states,) = self.model.run(["last_hidden_state"], inputs)
        mean = states[0, : sum(tokens.attention_mask)].mean(axis=0)
        return (mean / (mean @ mean) ** 0.5).tolist()

    def __call__(self, request, respond):
        text = request["wsgi.input"].read().decode()
        respond("200 OK", [("Content-Type", "application/json")])
        return [json.dumps(self.embed(text)).encode()]


class Server(BaseApplication):
    def load_config(self):
        self.cfg.set("bind", f"0.0.0.0:{sys.argv[2]}")
        self.cfg.set("workers", 2)
        # Loading the model is slow on a busy machine.
        self.cfg.set("timeout", 180)

    def load(self):
        return Embeddings()


Server().run()
