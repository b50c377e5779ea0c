"""Short records of results that hold large arrays.

The caller has asked not to store the arrays, so only values that are known to hold none are passed on.
"""

from collections import deque
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from hashlib import sha256
from types import ModuleType
from typing import Any

from ._content import describe_content, is_instance
from ._conversion import Converter, Partial, has_complete_repr, type_name
from ._interruptions import ignoring, reraise_if_callers
from ._large import as_numpy, is_narrow_float, is_numeric, mask_signature, signature, stored_signature

MAX_DEPTH = 32


def summarize_array(values: Any, threshold: float = 0.5) -> Any:
    """Summarizes a numeric array, such as a segmentation mask, or each array in a list, mapping or object.

    `sha256` covers the bytes in C order, and `positive_fraction` is the share of values above `threshold`.
    Plain numbers and text stay as they are. Bytes, files, images and sparse matrices are hashed.
    Anything else, such as an array of labels, becomes `{"not_summarized": ITS_TYPE, "sha256": HASH_OF_ITS_JSON}`.
    The mean and the fraction are meaningful only for scores and binary masks.
    """
    return _Summarizer(threshold).summarize(values)


class _Summarizer:
    def __init__(self, threshold: float) -> None:
        self._threshold = threshold
        self._parents: list[int] = []

    def summarize(self, value: Any) -> Any:
        """Returns the value itself if it has nothing to replace."""
        if value is None or isinstance(value, (str, int, float, Enum)):
            return value
        if id(value) in self._parents:  # The enclosing summary covers its content.
            return Partial(not_summarized=type_name(value))
        if len(self._parents) >= MAX_DEPTH:
            return _placeholder(value)

        self._parents.append(id(value))
        try:
            return self._summarize_by_type(value)
        except Exception as error:  # Foreign conversions may raise anything, which must not affect other values.
            reraise_if_callers(error)
            return _placeholder(value)
        finally:
            self._parents.pop()

    def _summarize_by_type(self, value: Any) -> Any:
        if isinstance(value, (bytes, bytearray)):
            return {"bytes": len(value), "sha256": sha256(value).hexdigest()}
        if (content := describe_content(value)) is not None:
            return content
        if isinstance(value, Mapping):
            return self._summarize_fields(value, value)
        if isinstance(value, (list, tuple, set, frozenset, deque)):
            items = [self.summarize(item) for item in value]
            return value if all(new is old for new, old in zip(items, value, strict=True)) else items

        if hasattr(value, "__array__"):
            is_nested_scalar = len(self._parents) > 1 and getattr(value, "ndim", None) == 0
            if is_nested_scalar and isinstance(value.item(), (str, int, float)):
                return value.item()
            return self._summarize_array(value)
        if has_complete_repr(value):
            return value
        return self._summarize_object(value)

    def _summarize_object(self, value: Any) -> Any:
        if is_dataclass(value):
            return self._summarize_fields(value, {field.name: getattr(value, field.name) for field in fields(value)})
        if hasattr(type(value), "model_dump"):  # Pydantic, whose models can exclude fields.
            return self._summarize_fields(value, value.model_dump())
        if callable(value) or isinstance(value, ModuleType):  # A result may refer to its model.
            return _placeholder(value)

        # Never the object itself, whose `repr` or `tolist` may show a private array.
        attributes = {name: self.summarize(item) for name, item in _public_attributes(value).items()}
        return Partial(attributes) if attributes else _placeholder(value)

    def _summarize_fields(self, value: Any, content: Mapping[Any, Any]) -> Any:
        pairs = list(content.items())
        summarized = {key: self.summarize(item) for key, item in pairs}
        return value if all(summarized[key] is item for key, item in pairs) else summarized

    def _summarize_array(self, value: Any) -> dict[str, Any]:
        identity, numbers = _read_array(value)
        mask = mask_signature(value)
        shown = value.compressed() if mask else numbers
        return {
            **identity,
            **mask,
            **_labels_signature(value),
            "mean_confidence": float(shown.mean()) if shown.size else None,
            "positive_fraction": int((shown > self._threshold).sum()) / shown.size if shown.size else None,
            "threshold": self._threshold,
        }


def _read_array(value: Any) -> tuple[dict[str, Any], Any]:
    """Returns an array's signature, and its values in a type that NumPy can compute with.

    NumPy lacks bfloat16 and the 8-bit floats. They are hashed as stored, and float32 holds their values exactly.
    """
    if is_instance(value, "torch.Tensor") and is_narrow_float(value):
        return stored_signature(value), value.detach().cpu().float().numpy()

    array = as_numpy(value)
    if is_narrow_float(array):
        return stored_signature(array), array.astype("float32")
    if not is_numeric(array):
        raise TypeError(f"expected real numbers, found {array.dtype}")
    return signature(array), array


def _public_attributes(value: object) -> dict[str, Any]:
    names = list(getattr(value, "__dict__", ()))
    for kind in type(value).__mro__:
        slots = vars(kind).get("__slots__", ())
        names += [slots] if isinstance(slots, str) else slots
    return {name: getattr(value, name) for name in names if not name.startswith("_") and hasattr(value, name)}


def _labels_signature(value: Any) -> dict[str, str]:
    """Describes the labels of a frame or series, which say what each number is for, unless they only count from 0."""
    axes = value.axes if hasattr(type(value), "iloc") else [getattr(value, "columns", ())]
    labels = [list(axis) for axis in axes]
    if all(isinstance(label, int) and label == position for axis in labels for position, label in enumerate(axis)):
        return {}
    return {"labels_sha256": _Snapshot(labels).sha256}


def _placeholder(value: Any) -> dict[str, Any]:
    described: dict[str, Any] = {"not_summarized": type_name(value)}
    with ignoring(Exception):
        described["shape"] = [int(length) for length in value.shape]

    snapshot = _Snapshot(value)
    if not snapshot.is_complete:
        with ignoring(Exception):  # Some tensors show their content only to NumPy.
            snapshot = _Snapshot(value.__array__())
    if snapshot.is_complete:
        return described | {"sha256": snapshot.sha256}
    return Partial(described, repr_sha256=snapshot.sha256)


class _Snapshot:
    """Hashes a value as if it were an argument, but without the warning about input hashes."""

    def __init__(self, value: object) -> None:
        converter = Converter()
        self.sha256 = sha256(converter.to_json(value).encode()).hexdigest()
        self.is_complete = not converter.gaps
