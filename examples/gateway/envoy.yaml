# Envoy in front of a model server. Start it with `envoy -c envoy.yaml`.
#
# The server must have only one model. The gate checks the name below and never reads the request, so a server with
# several models, such as Ollama, would still answer with a revoked one. Put such a server behind LiteLLM instead.
static_resources:
  listeners:
    - address:
        socket_address: {address: 127.0.0.1, port_value: 8080}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: model
                # A model can be silent for longer than the default of five minutes.
                stream_idle_timeout: 3600s
                # A WebSocket is checked once, when it opens.
                upgrade_configs:
                  - upgrade_type: websocket
                route_config:
                  virtual_hosts:
                    - name: model
                      domains: ["*"]
                      routes:
                        - match: {prefix: /}
                          # The default cuts every response after 15 seconds.
                          route: {cluster: model, timeout: 0s}
                http_filters:
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      # The default of 403 would make an outage look like a denial.
                      status_on_error: {code: ServiceUnavailable}
                      http_service:
                        server_uri: {uri: "http://127.0.0.1:8460", cluster: althing, timeout: 3s}
                        # Write the subject and context here. Don't use path_prefix: Envoy appends the client's path
                        # and query to it, which would become part of the question.
                        path_override: /v1/gate?kind=model&subject=triage&context=environment=prod
                        authorization_request:
                          headers_to_add:
                            - {key: X-Althing-Token, value: REPLACE_WITH_TOKEN}
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

  clusters:
    - name: althing
      load_assignment:
        cluster_name: althing
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: {address: 127.0.0.1, port_value: 8460}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http_protocol_options: {}}
          # Althing closes idle connections after 15 seconds, and a check that meets a closing one would fail.
          common_http_protocol_options: {idle_timeout: 10s}
    - name: model
      load_assignment:
        cluster_name: model
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: {address: 127.0.0.1, port_value: 8000}
