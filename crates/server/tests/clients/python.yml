# For openapi-python-client, which leaves out responses of media types that it does not know.
content_type_overrides:
  application/atom+xml; charset=utf-8: text/plain
  application/jsonl: text/plain
post_hooks: []
