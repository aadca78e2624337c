package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestWithdrawingAdmissionWarns(t *testing.T) {
	texts := []string{"{}", "proxy: {unknown_callers: refuse}", "proxy: {unknown_callers: allow}", "proxy: {allowed_ips: [10.0.0.0/8]}", "callers: {anonymous: {}}"}
	for i, from := range texts {
		for j, to := range texts {
			before, _, _ := Parse([]byte(from))
			after, _, _ := Parse([]byte(to))
			if got := WithdrawnAdmission(before, after); (got != nil) != (i > 0 && j == 0) {
				t.Errorf("from %s to %s: %v", from, to, got)
			}
		}
	}
}

func TestOneVariableStatesAdmission(t *testing.T) {
	for value, want := range map[string]string{
		"":                        "[] false",
		" ":                       "[] false",
		"10.0.0.0/8":              "[10.0.0.0/8] true",
		"0.0.0.0/0,::/0":          "[0.0.0.0/0 ::/0] true",
		"10.0.0.0/8, 10.1.0.0/16": "[10.0.0.0/8 10.1.0.0/16] true",
		"everyone":                "APIPROXY_ALLOWED_IPS",
		"10.0.0.0/8], x: [":       "APIPROXY_ALLOWED_IPS",
	} {
		doc, _, err := DefaultFor(func(name string) (string, bool) {
			if name == "APIPROXY_ALLOWED_IPS" {
				return value, true
			}
			return "", false
		})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(doc.Proxy.AllowedIPs, doc.StatesAdmission())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}
