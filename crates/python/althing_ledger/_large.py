"""Large arrays and frames, which are hashed by their bytes, because their JSON costs a hundred times as much."""

import math
import sys
from hashlib import sha256
from typing import Any

from ._content import is_instance
from ._interruptions import ignoring

MOST_ELEMENTS = 4096
"""The JSON of this many floats takes about as long as the rest of a call: 3 to 5 ms."""

SAMPLE_SIZE = 1024


def is_large(value: Any) -> bool:
    """Only for values that have a JSON form. Reading others, such as a Dask array, may start a computation."""
    kind = type(value)
    if hasattr(kind, "iloc"):
        return is_instance(value, "pandas.DataFrame", "pandas.Series") and value.size > MOST_ELEMENTS
    if not (hasattr(kind, "tolist") and hasattr(kind, "__array__") and hasattr(value, "shape")):
        return False
    with ignoring(Exception):  # A nested tensor has no shape, and a pandas array has its own kind of dtype.
        return math.prod(value.shape) > MOST_ELEMENTS and _has_real_numbers(value)
    return False


def _has_real_numbers(array: Any) -> bool:
    if is_instance(array, "torch.Tensor"):
        return not (array.is_complex() or array.is_quantized) and array.layout == sys.modules["torch"].strided
    return is_instance(array.dtype, "numpy.dtype") and (is_numeric(array) or is_narrow_float(array))


def by_bytes(value: Any) -> dict[str, Any]:
    """What stands for a large value. A frame keeps its labels, and those columns that are not numeric."""
    if not hasattr(type(value), "iloc"):
        return stored_signature(value) | mask_signature(value)
    frame = value.to_frame() if hasattr(type(value), "to_frame") else value
    columns = [_column(column) for _, column in frame.items()]
    return {"index": _column(frame.index), "columns": frame.columns.tolist(), "data": columns}


def _column(values: Any) -> object:
    if is_instance(values.dtype, "numpy.dtype") and is_numeric(values):
        return signature(values.to_numpy())
    return values.tolist()


def sample(value: Any) -> tuple[Any, float]:
    """Returns some of a large value's elements or rows, and how many times as many the value has."""
    is_frame = hasattr(type(value), "iloc")
    whole = value if is_frame else value.reshape(-1)
    count = min(len(whole), max(SAMPLE_SIZE * len(whole) // math.prod(whole.shape), 16))
    # Even steps could hit the same column every time, and those of the golden ratio don't.
    positions = (sys.modules["numpy"].arange(count) * 0.6180339887498949 % 1 * len(whole)).astype("int64")
    return (whole.iloc if is_frame else whole)[positions], len(whole) / count


def as_numpy(value: Any) -> Any:
    """Returns `None` for a value that is no array."""
    # Files have a `detach` too, which makes them unusable.
    is_tensor = hasattr(value, "detach") and hasattr(value, "cpu")
    array = value.detach().cpu() if is_tensor else value
    return array.__array__() if hasattr(array, "__array__") else None


def is_numeric(array: Any) -> bool:
    return array.dtype.kind in "biuf"


def is_narrow_float(array: Any) -> bool:
    """Whether it has bfloat16 or an 8-bit float, which NumPy itself lacks."""
    if is_instance(array, "torch.Tensor"):
        torch = sys.modules["torch"]
        return array.is_floating_point() and array.dtype not in (torch.float16, torch.float32, torch.float64)
    return array.dtype.type.__module__ == "ml_dtypes" and "complex" not in str(array.dtype)  # JAX and TensorFlow


def stored_signature(value: Any) -> dict[str, Any]:
    """As `signature`, for any array or tensor of real numbers."""
    is_tensor = is_instance(value, "torch.Tensor")
    array = value.detach().cpu() if is_tensor else as_numpy(value)
    if not is_narrow_float(array):
        return signature(as_numpy(array))
    stored = _bytes_of_tensor(array) if is_tensor else array.ravel().view("uint8")
    return signature(stored) | {"shape": list(array.shape), "dtype": str(array.dtype).removeprefix("torch.")}


def _bytes_of_tensor(tensor: Any) -> Any:
    flat = tensor.flatten().contiguous()
    # A single element counts as contiguous whatever its stride, which `view` refuses.
    return flat.as_strided((flat.numel(),), (1,)).view(sys.modules["torch"].uint8).numpy()


def mask_signature(value: Any) -> dict[str, str]:
    """Describes the mask of a NumPy masked array, if it hides anything."""
    if not hasattr(value, "compressed") or not value.mask.any():
        return {}
    return {"mask_sha256": sha256(value.mask.tobytes()).hexdigest()}


def signature(array: Any) -> dict[str, Any]:
    content = array.data if array.flags.c_contiguous else array.tobytes()
    return {"shape": list(array.shape), "dtype": str(array.dtype), "sha256": sha256(content).hexdigest()}
