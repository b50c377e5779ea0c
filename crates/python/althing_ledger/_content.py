"""Hashes of files, images and sparse matrices, taken without changing them.

The list of types is closed, because a method's name does not say what calling it does: `read` drains a socket, and
`seek` on a compressed stream may be unable to go back. Libraries are looked up among the modules that the caller has
already imported, so none of them is a dependency.
"""

import io
import os
import stat
import sys
from collections.abc import Iterator
from hashlib import sha256
from typing import Any

CHUNK_SIZE = 1 << 20

FILE_WRAPPERS = {
    "tempfile.SpooledTemporaryFile": "_file",
    "tempfile._TemporaryFileWrapper": "file",
    "starlette.datastructures.UploadFile": "file",
    "werkzeug.datastructures.FileStorage": "stream",
    "django.core.files.uploadedfile.UploadedFile": "file",
}
"""Classes that wrap a file, and the attribute that holds it."""

DECODED_FORMATS = {"AVIF", "BMP", "GIF", "JPEG", "JPEG2000", "MPO", "PNG", "PPM", "TIFF", "WEBP"}
"""The formats that are decoded for hashing. Others may have side effects: EPS runs Ghostscript."""


class Unreadable(Exception):
    """A value's content can't be read without side effects."""


def is_instance(value: object, *class_names: str) -> bool:
    """Like `isinstance`, but takes qualified names and imports nothing."""
    for class_name in class_names:
        module, _, name = class_name.rpartition(".")
        found = getattr(sys.modules.get(module), name, None)
        if isinstance(found, type) and isinstance(value, found):
            return True
    return False


def is_sparse(value: object) -> bool:
    return is_instance(value, "scipy.sparse.spmatrix", "scipy.sparse.sparray")


def describe_content(value: object) -> dict[str, Any] | None:
    """Returns the JSON that stands for a value, or `None` for an unlisted type. Raises if the value can't be read."""
    if type(value) is dict:  # A batch can have many rows, and the lookups below would dominate its cost.
        return None
    if isinstance(value, io.IOBase) or is_instance(value, *FILE_WRAPPERS):
        return _describe_file(_unwrap(value))
    if is_instance(value, "PIL.Image.Image"):
        return _describe_image(value)
    if is_sparse(value):
        return _describe_sparse(value)
    return None


def _unwrap(file: Any) -> Any:
    for class_name, attribute in FILE_WRAPPERS.items():
        if is_instance(file, class_name):
            return _unwrap(getattr(file, attribute))
    return file


def _describe_file(file: Any) -> dict[str, Any]:
    digest = sha256()
    for chunk in _chunks(file):
        digest.update(chunk)

    # The function may rewind the file or read on from here, so both the whole content and the position count.
    return {"file_sha256": digest.hexdigest(), "position": file.tell()}


def _chunks(file: Any) -> Iterator[bytes]:
    """Yields a file's whole content. It never seeks, because another thread may be reading."""
    # A subclass that overrides `read` may return something other than what is stored.
    read = getattr(type(file), "read", None)

    if read is io.BytesIO.read:
        yield file.getvalue()
    elif read is io.StringIO.read:
        yield file.getvalue().encode(errors="surrogatepass")
    elif read is io.FileIO.read:
        yield from _disk_chunks(file.fileno())
    elif read is io.BufferedReader.read:
        yield from _chunks(file.raw)
    elif read is io.BufferedRandom.read:
        file.flush()  # Buffered writes are part of what the function will read.
        yield from _chunks(file.raw)
    elif read is io.TextIOWrapper.read:
        if isinstance(file.buffer, (io.BufferedRandom, io.BytesIO)):
            file.tell()  # This flushes, but unlike `flush` it leaves an iteration over lines undisturbed.
        yield from _chunks(file.buffer)
    else:
        raise Unreadable


def _disk_chunks(descriptor: int) -> Iterator[bytes]:
    status = os.fstat(descriptor)
    if not stat.S_ISREG(status.st_mode):
        raise Unreadable
    if status.st_size == 0 and os.fstatvfs(descriptor).f_blocks == 0:
        raise Unreadable  # Virtual files, as in /proc, only claim to be empty.

    # Stop at the initial size, or a growing file could delay the call forever.
    offset = 0
    while offset < status.st_size:
        chunk = os.pread(descriptor, min(CHUNK_SIZE, status.st_size - offset), offset)
        if not chunk:
            raise Unreadable
        offset += len(chunk)
        yield chunk


def _describe_image(image: Any) -> dict[str, Any]:
    if _is_loaded(image) and not _may_have_other_frames(image):
        return _describe_pixels(image)
    if image.format not in DECODED_FORMATS:
        raise Unreadable

    # Loading the caller's image would move or close its file, and break `verify` and `draft`. Decode a copy instead.
    source = vars(image).get("_fp", image.fp)
    encoded = b"".join(_chunks(_unwrap(source)))
    with sys.modules["PIL.Image"].open(io.BytesIO(encoded)) as copy:
        if _is_loaded(image):
            description = _describe_pixels(image)  # The caller may have drawn on this frame.
        else:
            copy.seek(image.tell())
            if (copy.format, copy.mode, copy.size) != (image.format, image.mode, image.size):
                raise Unreadable  # The caller has configured the decoder, as with `draft`.
            description = _describe_pixels(copy)

        if getattr(copy, "is_animated", False):
            description |= {"frame": image.tell(), "file_sha256": sha256(encoded).hexdigest()}
    return description


def _is_loaded(image: Any) -> bool:
    attributes = vars(image)
    pixels = attributes.get("_im", attributes.get("im"))  # Pillow 11 renamed the attribute.
    return pixels is not None and not attributes.get("tile")


def _may_have_other_frames(image: Any) -> bool:
    if is_instance(vars(image).get("_fp"), "PIL._util.DeferredError"):
        return False  # The file is closed, so the function can't reach other frames either.
    # Asking a GIF would make it seek.
    return image.format == "GIF" or bool(getattr(image, "is_animated", False))


def _describe_pixels(image: Any) -> dict[str, Any]:
    digest = sha256(image.tobytes())
    description = {"mode": image.mode, "size": list(image.size), "pixels_sha256": digest.hexdigest()}

    if image.mode in ("P", "PA"):
        description["palette"] = image.getpalette("RGBA")
    transparency = image.info.get("transparency")
    if transparency is not None:
        description["transparency"] = list(transparency) if isinstance(transparency, bytes) else transparency
    return description


def _describe_sparse(matrix: Any) -> dict[str, Any]:
    # Equal matrices can differ in format, order, duplicates and stored zeros. SciPy normalizes in place, so copy.
    entries = matrix.copy().tocoo()
    entries.sum_duplicates()
    entries.eliminate_zeros()
    axes = entries.coords if hasattr(entries, "coords") else (entries.row, entries.col)
    order = sys.modules["numpy"].lexsort(axes[::-1])

    digest = sha256()
    for axis in axes:
        digest.update(axis[order].astype("<i8").tobytes())
    digest.update(entries.data[order].tobytes())

    shape = [int(length) for length in matrix.shape]
    return {"shape": shape, "dtype": str(matrix.dtype), "entries_sha256": digest.hexdigest()}
