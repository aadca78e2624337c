package config

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

// RuleNames names each rule of Costs by what it matches, such as "eth_call" or "GET /coins/*".
// Unlike an index, a name stays the same when rules are inserted or prices change.
func (p *Plan) RuleNames() []string {
	names := make([]string, len(p.Costs))
	for i, c := range p.Costs {
		if c.Query != "" {
			c.Query = "?" + c.Query
		}
		if c.Header != "" {
			c.Header = "[" + c.Header + "]"
		}
		parts := slices.DeleteFunc([]string{c.RPC, strings.Join(c.RPCMethods, ","), c.HTTPMethod, c.Path, c.Query, c.Header, c.bodyPattern()}, func(s string) bool { return s == "" })
		names[i] = cmp.Or(strings.Join(parts, " "), "*")
		if len(names[i]) > maxRuleName {
			names[i] = fmt.Sprintf("%s~%08x", strings.ToValidUTF8(names[i][:maxRuleName-9], ""), crc32.ChecksumIEEE([]byte(names[i])))
		}
	}
	return names
}

// maxRuleName bounds a name in bytes: each row of usage stores it.
const maxRuleName = 64
