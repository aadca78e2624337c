package webhook

import (
	"net/url"
	"regexp"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// formatURLs match host and path. Paths that only one service has count on any host, which
// covers private installations and relays.
var formatURLs = map[string]*regexp.Regexp{
	config.FormatFeishu:   regexp.MustCompile(`/open-apis/bot/v2/hook/`),
	config.FormatWeCom:    regexp.MustCompile(`/cgi-bin/webhook/send$`),
	config.FormatDingTalk: regexp.MustCompile(`^[^/]*/robot/send$`),
	// With /slack after the token, Discord takes the json format.
	config.FormatDiscord: regexp.MustCompile(`^([^/]*\.)?discord(app)?\.com/api/(v\d+/)?webhooks/[^/]+/[^/]+/?$`),
	config.FormatTeams:   regexp.MustCompile(`^[^/]*\.(logic\.azure\.com|api\.powerplatform\.com|webhook\.office\.com)/`),
}

// formatOf is the configured format, or else the one that the URL shows.
func formatOf(w config.Webhook, target *url.URL) string {
	if w.Format != "" {
		return w.Format
	}
	for format, pattern := range formatURLs {
		if pattern.MatchString(strings.ToLower(target.Hostname()) + target.Path) {
			return format
		}
	}
	return config.FormatJSON
}

// intervalOf is the pause between two messages. DingTalk and WeCom block a bot that gets more than 20
// in a minute. The pause leaves room for a test message and for the first one of a new leader.
func intervalOf(format string) time.Duration {
	if format == config.FormatDingTalk || format == config.FormatWeCom {
		return time.Minute / 17
	}
	return 0
}

type object = map[string]any

// payload is the request body in a format, before it is encoded as JSON.
func payload(format string, n wire.Notification) any {
	// Bots that filter by keyword need words that every message has.
	text := "API Proxy: " + n.Text
	switch format {
	case config.FormatFeishu:
		return object{"msg_type": "text", "content": object{"text": text}}
	case config.FormatWeCom, config.FormatDingTalk:
		return object{"msgtype": "text", "text": object{"content": text}}
	case config.FormatDiscord:
		return object{"content": text, "allowed_mentions": object{"parse": []string{}}}
	case config.FormatTeams:
		card := object{
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2",
			"body": []object{{"type": "TextBlock", "text": text, "wrap": true}},
		}
		// Custom flows live on the same hosts and may read the notification's fields.
		return struct {
			wire.Notification
			Type        string   `json:"type"`
			Attachments []object `json:"attachments"`
		}{n, "message", []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
	}
	return n
}
