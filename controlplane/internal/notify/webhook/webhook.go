// Package webhook posts notifications. Its errors never contain a part of the URL, which is a secret.
package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Timeout bounds one delivery.
const Timeout = 10 * time.Second

// URL reads a webhook's URL each time, so that a changed file is in force at once.
func URL(w config.Webhook, lookup func(string) (string, bool)) (string, error) {
	text, err := w.URL.Resolve(lookup)
	if problem, ok := errors.AsType[*config.Problem](err); ok {
		return "", errors.New(problem.Message + " at the controller")
	}
	if u, err := url.Parse(text); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", errors.New(w.URL.String() + " holds no http or https URL")
	}
	return text, nil
}

// Post delivers a notification. Only a status of 2xx confirms it.
func Post(ctx context.Context, w config.Webhook, lookup func(string) (string, bool), n wire.Notification) error {
	target, err := URL(w, lookup)
	if err != nil {
		return err
	}
	body, err := json.Marshal(n)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is not valid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "api-proxy")
	client := http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		return errors.New(describe(err))
	}
	_ = response.Body.Close() // it may repeat the URL
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the webhook responded with status %d", response.StatusCode)
	}
	return nil
}

func describe(err error) string {
	_, dns := errors.AsType[*net.DNSError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case dns:
		return "the webhook's host name cannot be resolved"
	case certificate:
		return "the webhook's certificate is not trusted"
	case errors.Is(err, context.DeadlineExceeded):
		return "the webhook did not respond in time"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the webhook refused the connection"
	}
	return "the connection to the webhook failed"
}

// Path is the place of a webhook in the configuration. It names one without showing its URL.
func Path(i int) string { return fmt.Sprintf("notify[%d]", i) }

// Advise warns of URLs that this controller does not have.
func Advise(doc *config.Document, lookup func(string) (string, bool)) (all []config.Problem) {
	for i, hook := range doc.Notify {
		if _, err := URL(hook, lookup); err != nil {
			all = append(all, config.Problem{Path: Path(i), Message: err.Error(), Remedy: "give the URL to every controller, then run apiproxy notify test"})
		}
	}
	return all
}
