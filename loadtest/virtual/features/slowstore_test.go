package features

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// The search for tokens in these texts must not use the store: a read that times out fails the write after it.
func TestAuthorAndReasonNeedNoPromptStore(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := e2e.Start(t, 1, "providers: {zerion: {preset: zerion}}", e2e.Controlled)
		c.StoreLink().Delay(200 * time.Millisecond)
		defer c.StoreLink().Delay(e2e.LinkDelay)
		for i := range 4 {
			time.Sleep(4300 * time.Millisecond) // virtual
			a, err := c.Client.Try(http.MethodPut, c.ControlURL()+"/api/v1/limits/global", fmt.Sprintf(`{"rate":%d}`, 5+i),
				"X-Change-Author", "ubuntu", "X-Change-Reason", "a runaway job")
			if err != nil || a.Status != http.StatusOK {
				t.Errorf("change %d: %d %s %v", i, a.Status, a.Body, err)
			}
		}
	})
}
