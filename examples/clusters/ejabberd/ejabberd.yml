hosts: [test]
net_ticktime: 8
acme:
  auto: false
listen:
  - port: 5280
    module: ejabberd_http
    request_handlers:
      /api: mod_http_api
api_permissions:
  accounts:
    who: all
    what: [register, registered_users]
modules:
  mod_http_api: {}
