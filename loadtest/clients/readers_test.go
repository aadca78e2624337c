package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/rpc"
)

// readAgent begins the User-Agent of a read. Its serial number follows, and tells the fronts whom they serve.
const readAgent = "read/"

// read makes a call over HTTP, and records the reply and the block that it names.
func (d *differential) read(node int, c *scriptedCall) string {
	r := read{serial: int(d.serial.Add(1)), node: node, call: c}
	request, _ := http.NewRequest(http.MethodPost, d.urls[node], bytes.NewReader(c.body()))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", fmt.Sprint(readAgent, r.serial))
	r.from = time.Now()
	response, err := d.client.Do(request)
	if err != nil {
		d.Error(err)
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // A part of it is a malformed reply.
	r.to = time.Now()
	r.reply, r.cacheStatus = replyOf(response.StatusCode, body), response.Header.Get("Cache-Status")
	d.history.addRead(r)
	height := heightIn(r.reply)
	if c.Method == "eth_blockNumber" {
		number, _ := strconv.ParseInt(strings.Trim(strings.TrimPrefix(r.reply, `"result":`), `"`), 0, 0)
		height = int(number)
	}
	d.history.addSighting(sighting{span: r.span, node: node, height: height})
	return r.reply
}

// readDuring starts readers and then makes a step, so that calls are in flight while the
// chain changes. They end when the step is three times latest_ttl old and each has made enough reads.
func (d *differential) readDuring(step int) {
	const readers, leastReads = 4, 15
	height := heightAt(step)
	latest := d.script.about(atLatest, atLatest)
	groups := [][]*scriptedCall{latest, latest, d.script.about(height, height+1), d.script.about(height-2, height-1), d.script.about(height-finality-1, height)}
	if step >= outageStep {
		groups = append(groups, d.script.about(1, oldBlocks))
	}
	ctx, end := context.WithCancel(d.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer end()
	for range readers {
		running.Go(func() {
			pace := time.NewTicker(8 * time.Millisecond)
			defer pace.Stop()
			for n := 0; n < leastReads || ctx.Err() == nil; n++ {
				calls := groups[rand.IntN(len(groups))]
				d.read(rand.IntN(len(d.urls)), calls[rand.IntN(len(calls))])
				<-pace.C
			}
		})
	}
	<-time.After(latestTTL / 3)
	d.provider.advance(d.T, step)
	<-time.After(3 * latestTTL)
}

// subscribe starts a bot that reads over HTTP at a node whenever a socket at that node tells of a
// block. The function returned waits for the last block, and ends the bot.
func (d *differential) subscribe(node int, params ...any) (finish func()) {
	client, err := rpc.Dial("ws" + strings.TrimPrefix(d.urls[node], "http"))
	check(d.T, err)
	d.Cleanup(client.Close)
	events := make(chan json.RawMessage, 1000)
	_, err = client.EthSubscribe(d.Context(), events, params...)
	check(d.T, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		latest := d.script.about(atLatest, atLatest)
		for height := 0; height < heightAt(len(reorgDepths)-1); {
			select {
			case event := <-events:
				height = heightIn(string(event))
			case <-d.Context().Done():
				return
			}
			now := time.Now()
			d.history.addSighting(sighting{span{now, now}, node, height})
			ofBlock := d.script.about(height, height)
			d.read(node, latest[rand.IntN(len(latest))])
			d.read(node, ofBlock[rand.IntN(len(ofBlock))])
		}
	}()
	d.Cleanup(func() { <-done })
	return func() { next(d.T, done) }
}
