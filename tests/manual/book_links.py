"""An mdBook preprocessor for the links that leave docs/.

The pages link to each other and to source files by their paths in the repository, so that they work as plain Markdown.
mdBook knows only the chapters and images in docs/. This moves chapters from elsewhere, such as the Python package's
README, into the book. It points links to all other files, such as the changelog or a page that is not a chapter, at the
checkout, in which the book is built as book/.
"""

import json
import posixpath
import re
import sys

LINK = re.compile(r"(?<=\]\()(?!\w+:|#)[^)#\s]+")


def chapters(items):
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def place_in_book(path):
    """Where a chapter goes, given its path relative to docs/."""
    return "repository/" + path.removeprefix("../") if path.startswith("../") else path


def relink(chapter, sources):
    source = chapter["source_path"]
    chapter["path"] = place_in_book(chapter["path"])

    def moved(link):
        target = posixpath.relpath(posixpath.join("/docs", posixpath.dirname(source), link[0]), "/docs")
        if target in sources:
            target = sources[target]
        elif target.endswith(".md"):
            # mdBook would turn a plain ".md" into ".html".
            target = posixpath.relpath(f"/docs/{target}", "/book").removesuffix(".md") + "%2Emd"
        return posixpath.relpath(f"/book/{target}", posixpath.dirname(f"/book/{chapter['path']}"))

    chapter["content"] = LINK.sub(moved, chapter["content"])


def main():
    # mdBook first asks whether the renderer is supported.
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    sources = {chapter["source_path"]: place_in_book(chapter["path"]) for chapter in chapters(book["items"])}
    for chapter in chapters(book["items"]):
        relink(chapter, sources)
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
