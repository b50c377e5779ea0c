"""Turns a web page into the text that a reader sees on arrival, with one block on each line.

Folds stay closed, except those of a vote's warnings, which stories compare with the other channels.
"""

import re
from enum import Enum, auto
from html.parser import HTMLParser

BLOCKS = {"article", "div", "dl", "fieldset", "form", "h1", "h2", "h3", "h4", "li", "p", "section", "summary", "tr"}
# These stand inside a sentence. The style sheet sets all other elements apart.
INLINE = {"bdi", "code", "q", "time"}
VOID = {"br", "hr", "img", "input", "link", "meta", "wbr"}
UNSEEN_TAGS = {"noscript", "script", "svg", "template"}
# For screen readers, for browsers without scripts, and for after a click on Reject.
UNSEEN_CLASSES = {"unseen", "without-script", "if-rejected"}


class Visibility(Enum):
    SHOWN = auto()
    WARNINGS = auto()
    FOLDED = auto()
    HIDDEN = auto()


class PageText(HTMLParser):
    def __init__(self):
        super().__init__()
        self.open = [Visibility.HIDDEN]
        self.list_depth = 0
        self.text = ""

    def visibility(self, tag, attributes):
        classes = set((attributes.get("class") or "").split())
        is_hidden = "hidden" in attributes and "needs-script" not in classes
        if is_hidden or tag in UNSEEN_TAGS or classes & UNSEEN_CLASSES:
            return Visibility.HIDDEN
        parent = self.open[-1]
        if parent is Visibility.WARNINGS or (parent is Visibility.SHOWN and "warnings" in classes):
            return Visibility.WARNINGS
        if tag == "main" or parent is Visibility.SHOWN or (parent is Visibility.FOLDED and tag == "summary"):
            return Visibility.FOLDED if tag == "details" and "open" not in attributes else Visibility.SHOWN
        return Visibility.HIDDEN

    def separate(self, tag):
        # The parts of a list's row stand side by side.
        is_column = tag == "div" and self.list_depth > 0
        if tag not in INLINE:
            self.text += "\n" if tag in BLOCKS and not is_column else " "

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        visibility = self.visibility(tag, attributes)
        self.list_depth += tag == "li"
        if tag not in VOID:
            self.open.append(visibility)
        if visibility is not Visibility.HIDDEN:
            self.separate(tag)
            if tag == "dt":
                self.text += "\n"
            if "data-bulk" in attributes:
                self.text += "[can be approved in bulk]\n"

    def handle_endtag(self, tag):
        self.list_depth -= tag == "li"
        if tag not in VOID and self.open.pop() is not Visibility.HIDDEN:
            if tag == "dt":
                self.text += ":"
            self.separate(tag)

    def handle_data(self, data):
        if self.open[-1] in (Visibility.SHOWN, Visibility.WARNINGS):
            self.text += data


def page_text(html):
    page = PageText()
    page.feed(html)
    text = "\n".join(" ".join(line.split()) for line in page.text.splitlines() if line.strip())
    return re.sub(r" (?=[,.:](\s|$))", "", text)
