package wsrelay

import (
	"apiproxy.internal/dataplane/internal/chain/pending"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
)

// callOf returns the message that a response is for. One that is not listed may have been a read.
func (u *pendingCalls) callOf(ids [][]byte) sentCall {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, id := range ids {
		if calls := u.byID[string(id)]; calls != nil {
			return *calls[0]
		}
	}
	return sentCall{reads: true}
}

// reviewNonces announces the accepted transactions. It returns the response with errors in place of used nonces,
// because a socket cannot change its upstream.
func (s *socket) reviewNonces(b *binding, calls *pending.Calls, response []byte) []byte {
	x := s.exchange(b, inbound.ForRefresh)
	defer x.Finish()
	news, corrected := calls.Review(x.In.Now, b.Server.Name, response)
	x.Turn.AddMined(news)
	x.Lookup.AnnounceMined()
	if corrected != nil {
		return corrected
	}
	return response
}
