proxy:
  cors: {origins: ["*", "https://app.example/", "https://app.example:443"]}
providers:
  api:
    upstream: https://api.example.org
    request_fields:
      set: {Authorization: x, Host: x, Accept-Encoding: br, "X Y": x, Origin: a, origin: b, X-Lines: "a\r\nb"}
    response_fields: {set: {X-A: b}}
    cache_lifetimes: [{ttl: 1s}, {match: [coins]}]
