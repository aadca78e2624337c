plans:
  alchemy-free:
    unit: CU
    windows:
      throughput: {limit: 5000, per: 10s, shape: rolling}
      month: {limit: 30M, per: month, warn: 80%}
    costs:
      - {rpc: eth_call, cost: 26}
      - {rpc: eth_getLogs, cost: 60}
      - {rpc: eth_getFilterLogs, cost: 60}
      - {rpc: net_version, cost: 0}
      - {rpc: net_listening, cost: 0}
      - {rpc: eth_chainId, cost: 0}
      - {rpc: eth_syncing, cost: 0}
      - {rpc: eth_protocolVersion, cost: 0}
      - {rpc: eth_blockNumber, cost: 10}
      - {rpc: eth_accounts, cost: 10}
      - {rpc: eth_subscribe, cost: 10}
      - {rpc: eth_unsubscribe, cost: 10}
      - {rpc: eth_uninstallFilter, cost: 10}
      - {rpc: eth_feeHistory, cost: 10}
      - {rpc: eth_baseFee, cost: 10}
      - {rpc: eth_blobBaseFee, cost: 10}
      - {rpc: eth_maxPriorityFeePerGas, cost: 10}
      - {rpc: eth_createAccessList, cost: 10}
      - {rpc: alchemy_getTokenMetadata, cost: 10}
      - {rpc: "eth_sendRawTransaction*", cost: 40, throughput: 250}
      - {rpc: eth_getBlockReceipts, cost: 20, throughput: 500}
      - {rpc: eth_simulateV1, cost: 40}
      - {rpc: eth_callBundle, cost: 40}
      - {rpc: trace_transaction, cost: 40}
      - {rpc: trace_call, cost: 40}
      - {rpc: trace_filter, cost: 40}
      - {rpc: trace_callMany, cost: 80, throughput: 3000}
      - {rpc: "trace_replay*", cost: 80, throughput: 3000}
      - {rpc: "debug_*", cost: 40, throughput: 1000}
      - {rpc: alchemy_getAssetTransfers, cost: 120}
      - {rpc: alchemy_getTransactionReceipts, cost: 250}
      - {rpc: "alchemy_simulate*", cost: 2500}
      - {rpc: eth_sendUserOperation, header: x-alchemy-policy-id, cost: 3000, throughput: 100}
      - {rpc: eth_sendUserOperation, cost: 1000, throughput: 100}
      - {path: "*/getNFTMetadata", cost: 80, throughput: 10}
      - {path: "*/getNFTsForOwner", cost: 480, throughput: 100}
      - {path: "*/tokens/by-address", cost: 40}
      - {path: "*", cost: 20}
    charge:
      throughput: {except: [429, 403, -32601]}
      month: {except: [429, 403, -32601]}
    signals:
      - {json: {at: error.message, has: Monthly capacity limit exceeded}, means: spent, window: month}
      - {json: {at: error.message, has: [Must be authenticated!, Invalid access key, App is inactive]}, means: bad_key}
      - {json: {at: error.message, has: is not enabled for this app}, means: not_in_plan}
      - {status: 429, means: slow_down, window: throughput, until: {header: retry-after}, else: 1s}
      - {json: {at: error.code, is: 429}, means: slow_down, window: throughput, until: {header: retry-after}, else: 1s}
  coingecko-demo:
    unit: credits
    windows:
      minute: {limit: 100, per: minute}
      month: {limit: 10k, per: month, warn: 80%}
    charge:
      month: {only: [200]}
    counters:
      - {window: minute, limit: x-ratelimit-limit, remaining: x-ratelimit-remaining, reset: x-ratelimit-reset, format: datetime}
    signals:
      - {json: {at: status.error_code, is: 10006}, means: spent, window: month}
      - {json: {at: status.error_code, is: [10002, 10010, 10011]}, means: bad_key}
      - {json: {at: status.error_code, is: [10005, 10012]}, means: not_in_plan}
      - {status: 429, means: slow_down, window: minute, until: {header: x-ratelimit-reset, format: datetime}}
  coingecko-pro:
    unit: credits
    windows:
      minute: {limit: 250, per: minute}
      month: {limit: 100k, per: month, warn: 80%}
    charge:
      month: {only: [200]}
    counters:
      - {window: minute, limit: x-ratelimit-limit, remaining: x-ratelimit-remaining, reset: x-ratelimit-reset, format: datetime}
    signals:
      - {json: {at: status.error_code, is: 10006}, means: spent, window: month}
      - {json: {at: status.error_code, is: [10002, 10010, 10011]}, means: bad_key}
      - {json: {at: status.error_code, is: [10005, 10012]}, means: not_in_plan}
      - {status: 429, means: slow_down, window: minute, until: {header: x-ratelimit-reset, format: datetime}}
  zerion-developer:
    unit: requests
    windows:
      second: {limit: 10, per: 1s, shape: rolling}
      day: {limit: 2000, per: day}
      month: {limit: 60k, per: month, warn: 80%}
    counters:
      - {window: second, limit: RateLimit-Org-Second-Limit, remaining: RateLimit-Org-Second-Remaining, reset: RateLimit-Org-Second-Reset, format: seconds}
      - {window: day, limit: RateLimit-Org-Day-Limit, remaining: RateLimit-Org-Day-Remaining, reset: RateLimit-Org-Day-Reset, format: seconds}
      - {window: month, limit: RateLimit-Org-Month-Limit, remaining: RateLimit-Org-Month-Remaining, reset: RateLimit-Org-Month-Reset, format: seconds}
    signals:
      - {status: 429, means: slow_down, window: second, until: {header: retry-after}, else: 1s}
      - {status: 401, means: bad_key}
      - {status: 202, means: pending}
  etherscan-free:
    unit: calls
    windows:
      second: {limit: 3, per: 1s, shape: rolling}
      day: {limit: 100k, per: day, warn: 80%}
    signals:
      - {json: {at: result, has: Max calls per sec rate limit reached}, means: slow_down, window: second, else: 1s}
      - {json: {at: result, has: Max daily rate limit reached}, means: spent, window: day}
      - {json: {at: result, has: Invalid API Key}, means: bad_key}
      - {json: {at: result, has: not supported for this chain}, means: not_in_plan}
