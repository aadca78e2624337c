# What the providers sell, by their own documentation (late 2026). These judge the
# catalog: never copy a number from it. Only methods that the fake serves have a price.
plans:
  # developers.zerion.io, "Rate limits": the headers count the current second until its reset.
  # Demo keys state their limits in the same headers.
  fake-zerion-developer:
    unit: units
    windows: {second: {limit: 3, per: 1s, shape: period}, day: {limit: 2000, per: day}, month: {limit: 60000, per: month}}
    counters:
      - &second {window: second, limit: RateLimit-Org-Second-Limit, remaining: RateLimit-Org-Second-Remaining, reset: RateLimit-Org-Second-Reset, format: seconds}
      - &day {window: day, limit: RateLimit-Org-Day-Limit, remaining: RateLimit-Org-Day-Remaining, reset: RateLimit-Org-Day-Reset, format: seconds}
      - {window: month, limit: RateLimit-Org-Month-Limit, remaining: RateLimit-Org-Month-Remaining, reset: RateLimit-Org-Month-Reset, format: seconds}
  fake-zerion-demo:
    unit: units
    windows: {second: {limit: 1, per: 1s, shape: period}, day: {limit: 300, per: day}}
    counters: [*second, *day]

  # docs.coingecko.com: every response counts for the clock minute, only 200 costs a credit.
  # Some editions of the price list give Demo 30 a minute.
  fake-coingecko-demo:
    unit: units
    windows: {minute: {limit: 100, per: minute}, month: {limit: 10000, per: month}}
    charge: {month: {only: [200]}}
  fake-coingecko-basic:
    unit: units
    windows: {minute: {limit: 300, per: minute}, month: {limit: 100000, per: month}}
    charge: {month: {only: [200]}}

  # github.com/alchemyplatform/docs: compute-unit-costs.mdx and throughput.mdx (a bucket of 300 CU/s).
  fake-alchemy-free:
    unit: units
    windows: {throughput: {limit: 3000, per: 10s, shape: bucket}, month: {limit: 30000000, per: month}}
    charge: {month: {except: [403, 429, -32601]}}
    costs:
      - {rpc: eth_chainId, cost: 0}
      - {rpc: eth_blockNumber, cost: 10}
      - {rpc: eth_gasPrice, cost: 20}
      - {rpc: eth_getBalance, cost: 20}
      - {rpc: getBalance, cost: 10} # Solana: compute-unit-costs.mdx at 3f37365
      - {rpc: getAccountInfo, cost: 10}
      - {rpc: getTokenAccountsByOwner, cost: 10}
      - {rpc: eth_getBlockByNumber, cost: 20}
      - {rpc: eth_getBlockByHash, cost: 20}
      - {rpc: eth_getTransactionByHash, cost: 20}
      - {rpc: eth_getTransactionReceipt, cost: 20}
      - {rpc: eth_getTransactionCount, cost: 20}
      - {rpc: alchemy_getTokenBalances, cost: 20}
      - {rpc: alchemy_getTokenMetadata, cost: 10}
      - {rpc: alchemy_getAssetTransfers, cost: 120}
      - {rpc: eth_call, cost: 26}
      - {rpc: eth_getLogs, cost: 60}
      - {rpc: eth_getBlockReceipts, cost: 20, throughput: 500}
      - {rpc: trace_transaction, cost: 40}
      - {rpc: debug_traceTransaction, cost: 40, throughput: 1000}
      - {rpc: eth_sendRawTransaction, cost: 40, throughput: 250}
      - {rpc: eth_estimateUserOperationGas, cost: 500, throughput: 50}
      - {rpc: alchemy_requestGasAndPaymasterAndData, cost: 1250, throughput: 125}
      - {path: /nft/v3/getNFTsForOwner, cost: 480, throughput: 100}

  # docs.etherscan.io, "Rate limits".
  fake-etherscan-free:
    unit: units
    windows: {second: {limit: 3, per: 1s, shape: rolling}, day: {limit: 100000, per: day}}
providers:
