package config_test

import (
	"errors"
	"fmt"

	"apiproxy.internal/shared/config"
)

// A document names what differs from the defaults; a problem is told with its path.
func ExampleParse() {
	doc, warnings, err := config.Parse([]byte(`
rate_limit:
  global: {rate: 1000, burst: 2000}
  per_provider:
    weather: {rate: 5/m}
providers:
  weather:
    prefix: /weather/
    upstream: https://api.example.com
    auth: {type: header, header: x-api-key, value_env: WEATHER_KEY}
`))
	fmt.Println(err, doc.RateLimit.PerProvider["weather"].Burst, doc.Providers["weather"].Retry.Times)
	for _, w := range warnings {
		fmt.Println(w.Path, w.Message)
	}

	_, _, err = config.Parse([]byte(`{"rate_limit": {"global": {"rate": -1}, "globl": {}}}`))
	var problems config.Problems
	errors.As(err, &problems)
	for _, p := range problems {
		fmt.Println(p.Path, p.Message)
	}
	// Output:
	// <nil> 1 2
	// rate_limit.per_ip no rate limit is set
	// rate_limit.global.rate "-1" is negative
	// rate_limit.globl unknown field
}

// The limits that all nodes share, in one list.
func ExampleRateLimit_Shared() {
	doc := config.Default()
	for _, l := range doc.RateLimit.Shared() {
		fmt.Println(l.Name, l.Limit.Rate, l.Limit.Burst)
	}
	// Output:
	// global 1000 2000
	// per_provider/alchemy 400 800
	// per_provider/coingecko 300 500
	// per_provider/zerion 300 500
}
