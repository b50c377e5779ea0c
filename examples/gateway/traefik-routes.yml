# Traefik in front of a model server. Load this file with --providers.file.filename.
# Don't name it traefik.yml, which Traefik would read as its static configuration.
#
# The server must have only one model. The gate checks the name below and never reads the request, so a server with
# several models, such as Ollama, would still answer with a revoked one. Put such a server behind LiteLLM instead.
http:
  routers:
    model:
      rule: PathPrefix(`/`)
      middlewares: [add-token, althing, remove-token]
      service: model

  middlewares:
    add-token:
      headers:
        customRequestHeaders:
          X-Althing-Token: REPLACE_WITH_TOKEN
    althing:
      forwardAuth:
        # Write the subject and context here. Never take them from the request.
        address: http://127.0.0.1:8460/v1/gate?kind=model&subject=triage&context=environment=prod
        authRequestHeaders: [X-Althing-Token]
    remove-token:
      headers:
        customRequestHeaders:
          X-Althing-Token: ""

  services:
    model:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:8000
