providers:
  api:
    upstream: https://api.example.org
    cache_items:
      - {}
      - {path: "/price?ids", param: ids=, max_ids: 1, max_url_length: 2000}
      - {path: price, param: ids, other_params: [ids, ""], max_ids: 100, max_url_length: 2000}
