package jsonrpc

import (
	"bytes"
	"slices"
)

// developmentMethods are prefixes of the methods that only development nodes have. The whole of evm_ would be too
// much, because the public nodes of Acala and Reef serve evm_call and evm_estimateResources.
var developmentMethods = []string{"anvil_", "hardhat_", "evm_set", "evm_mine", "evm_increase", "evm_snapshot", "evm_revert"}

// developmentClients are the names with which their client versions begin, in lower case.
var developmentClients = []string{"anvil", "hardhatnetwork", "ganache", "ethereumjs testrpc"}

// ClientMethod requests the name and version of a node's software.
const ClientMethod = "web3_clientVersion"

// AsksClient reports whether the method is ClientMethod.
func (c *Call) AsksClient() bool { return string(c.Method) == ClientMethod }

// IsDevelopment reports whether only development nodes have the method.
func (c *Call) IsDevelopment() bool {
	for _, prefix := range developmentMethods { // A closure would allocate on each cache hit.
		if bytes.HasPrefix(c.Method, []byte(prefix)) {
			return true
		}
	}
	return false
}

// IsDevelopmentClient reads a result of ClientMethod. Only the part before the first slash counts, because an
// operator can put any word after it, as in Geth/anvil/v1.16.0.
func IsDevelopmentClient(result []byte) bool {
	name, _, _ := bytes.Cut(result, []byte("/"))
	return slices.Contains(developmentClients, string(bytes.ToLower(bytes.Trim(name, `"\`))))
}
