package cacheconn

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier/redistier"
	"apiproxy.internal/shared/config"
)

// RedisOptions reads the variables of the predecessor's guide. Those that cannot be read
// are problems, and count as if they were not set.
func RedisOptions(lookup func(string) (string, bool)) (o redistier.Options, enabled bool, problems []config.Problem) {
	text := func(name, otherwise string) string {
		if value, ok := lookup("REDIS_" + name); ok && value != "" {
			return value
		}
		return otherwise
	}
	problem := func(name, remedy string) {
		problems = append(problems, config.Problem{Path: "REDIS_" + name, Message: "invalid value", Remedy: remedy})
	}
	number := func(name string, otherwise, least, most int) int {
		n, err := strconv.Atoi(text(name, strconv.Itoa(otherwise)))
		if err != nil || n < least || n > most {
			problem(name, fmt.Sprintf("write a number from %d to %d", least, most))
			return otherwise
		}
		return n
	}
	is := func(name string) bool {
		switch strings.ToLower(text(name, "false")) {
		case "true", "1", "yes", "on":
			return true
		case "false", "0", "no", "off":
			return false
		}
		problem(name, "write true or false")
		return false
	}
	const day = 24 * 60 * 60 * 1000
	enabled = is("ENABLED")
	sentinel := redistier.Sentinel{Master: text("SENTINEL_MASTER", ""), Username: text("SENTINEL_USERNAME", ""), Password: text("SENTINEL_PASSWORD", "")}
	host := text("HOST", "redis")
	if slices.ContainsFunc(strings.Split(host, ","), func(one string) bool { return strings.TrimSpace(one) == "" || strings.ContainsAny(one, "/@") }) {
		problem("HOST", "write HOST or HOST:PORT, or several separated by commas; not a URL")
		host = "redis"
	}
	return redistier.Options{
		Host: host, Port: number("PORT", 6379, 1, 65535), DB: number("DB", 0, 0, 1<<20),
		Username: text("USERNAME", ""), Password: text("PASSWORD", ""), TLS: is("TLS"), Sentinel: sentinel,
		Timeout:   time.Duration(number("TIMEOUT_MS", 1000, 1, day)) * time.Millisecond,
		PoolSize:  number("POOL_SIZE", 100, 1, 1<<20),
		Keepalive: time.Duration(number("KEEPALIVE_MS", 5000, 1, day)) * time.Millisecond,
	}, enabled, problems
}
