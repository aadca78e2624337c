package controller

import "testing"

func TestPublicURLIsABaseURL(t *testing.T) {
	for url, isValid := range map[string]bool{
		"": true, "http://localhost:8080": true, "https://proxy.example.com/egress/": true,
		"localhost:8080": false, "javascript:alert(1)": false, "http://me:secret@proxy": false, "http://proxy?token=x": false,
		"http://proxy:99999": false,
	} {
		o := DefaultOptions()
		o.PublicURL = url
		if err := o.validate(); (err == nil) != isValid {
			t.Errorf("%q: %v", url, err)
		}
	}
}
