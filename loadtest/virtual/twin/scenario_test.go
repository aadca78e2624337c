package twin

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
	"apiproxy.internal/shared/status"
)

// plan is a preset of the proxy. The fake provider has a tier of the same name, with its own figures.
type plan struct {
	preset   string
	provider fakeprovider.Provider
	// backfillGap is a pause between requests that keeps them within the short window.
	backfillGap time.Duration
}

var (
	coinGecko  = plan{"coingecko-demo", fakeprovider.CoinGecko, 750 * ms}
	zerion     = plan{"zerion-developer", fakeprovider.Zerion, 420 * ms}
	zerionDemo = plan{"zerion-demo", fakeprovider.Zerion, 0}
	alchemy    = plan{"alchemy-free", fakeprovider.Alchemy, 0}
)

// statesCount reports whether responses say how much of the long window is left.
func (p plan) statesCount() bool { return p.provider == fakeprovider.Zerion }

// scenario is fixed before either run. Its times count from the start of the traffic.
type scenario struct {
	plan
	seed         int
	begin        time.Duration // The clients start then, after a backfill.
	length       time.Duration
	tempo        time.Duration // Habits and troubles are so many times slower, to outlast long lifetimes.
	latency      time.Duration
	blockTime    time.Duration
	warmEdge     bool // Other customers keep short lists in the provider's edge cache.
	paced        bool
	planless     bool          // The proxy has the preset without a plan, so it does not know the limits.
	left         int           // If set, another program has left only so much of the long window.
	killAt       time.Duration // If set, a standalone node is killed soon afterwards.
	omitsIDs     bool          // The errors in a batch have no id.
	sendsNoCache bool          // All pages have no-cache, which the proxy is told to ignore.
	hasBucket    bool          // Zerion counts its second in a token bucket, not in a fixed window.
	accounts     accounts
	habits       []string
	operations   []*operation
	transactions []timeline.Transaction
	troubles     []timeline.Trouble
	neighbours   []neighbour
	scanner      *scanner // If set, the provider has per_user.
	setting      string   // It is appended to the configuration, which ends with the provider.
	// sabotage stands before the provider of the second run, in tests of the judge. It may be nil.
	sabotage middleware
	// misreport changes the long window in each status, in tests of the judge. It may be nil.
	misreport func(*status.Window)
}

type middleware func(provider http.Handler) http.Handler

// neighbour is another program that takes a share of the short window once in each of its lengths.
type neighbour struct {
	From, To time.Duration
	Share    float64
}

func (s *scenario) String() string {
	return fmt.Sprintf("%v, %d operations in %v, latency %v, blocks %v, warm edge %v, paced %v, left %d, omits ids %v, bucket %v, %v, kill %v, troubles %v, neighbours %v",
		s.habits, len(s.operations), s.length.Round(time.Second), s.latency, s.blockTime, s.warmEdge, s.paced, s.left,
		s.omitsIDs, s.hasBucket, s.accounts, s.killAt.Round(ms), s.troubles, s.neighbours)
}

// proxyPreset is the preset in the proxy's configuration.
func (s *scenario) proxyPreset() string {
	if s.planless {
		return s.provider.String()
	}
	return s.preset
}

// popular prefers low numbers, so that clients overlap.
func popular(r seeded.Dice, n int) int { return r.IntN(1 + r.IntN(n)) }

func drawScenario(seed int) *scenario {
	r := seeded.NewDice(seed, 1)
	s := &scenario{seed: seed, tempo: 1}
	s.plan = seeded.Pick(r, coinGecko, coinGecko, coinGecko, zerion, zerion, zerionDemo, alchemy, alchemy, alchemy, alchemy)
	s.latency = seeded.Pick(r, 40*ms, 150*ms, 400*ms)
	s.length = 3*time.Minute + r.UpTo(3*time.Minute)
	if s.plan == alchemy {
		s.blockTime = seeded.Pick(r, 250*ms, 2*time.Second, 12*time.Second)
		s.length /= 3
	} else {
		s.warmEdge = s.plan == coinGecko && r.OneIn(2)
		s.tempo = seeded.Pick[time.Duration](r, 1, 1, 1, 1, 10)
		s.length *= s.tempo
		s.paced = s.backfillGap > 0 && r.OneIn(4)
	}
	if s.paced {
		s.begin = s.addBackfill()
		s.length += s.begin
	} else if s.statesCount() && r.OneIn(3) {
		s.left = 10 + r.IntN(60)
	}
	backfill := len(s.operations)
	for range 1 + r.IntN(4) {
		s.addClient(r)
	}
	for range seeded.Pick(r, 0, 1, 1, 2) {
		s.addTrouble(r, seeded.Pick(r, s.operations[backfill:]...))
	}
	if r.OneIn(8) || (s.left > 0 && r.OneIn(2)) {
		s.killAt = s.begin + r.UpTo(s.length-s.begin)
	}
	s.addBrokenWallets(seeded.NewDice(seed, 5))
	s.addWriteBatches(seeded.NewDice(seed, 6))
	s.addReloads(seeded.NewDice(seed, 7))
	s.addTokenViews(seeded.NewDice(seed, 31))
	s.drawManager()
	s.prolongRouteLimits(seeded.NewDice(seed, 32))
	if s.provider == fakeprovider.Zerion && seeded.NewDice(seed, 33).OneIn(4) {
		s.habits = append(s.habits, "provider's no-cache")
		s.sendsNoCache = true
		s.setting = "    cache_ignore: [set-cookie, authorization, cookie, no-cache]\n"
	}
	s.hasBucket = s.provider == fakeprovider.Zerion && seeded.NewDice(seed, 61).OneIn(2)
	s.omitsIDs = s.plan == alchemy && seeded.NewDice(seed, 8).OneIn(3)
	s.accounts = seeded.Pick(seeded.NewDice(seed, 9), oneAccount, oneAccount, oneAccount, oneAccount, withSpareAccount, spentFirstAccount)
	s.planless = !s.paced && s.accounts == oneAccount && seeded.NewDice(seed, 10).OneIn(4)
	s.numberOperations()
	return s
}

func (s *scenario) numberOperations() {
	slices.SortStableFunc(s.operations, func(a, b *operation) int { return cmp.Compare(a.at, b.at) })
	for i, op := range s.operations {
		op.id = i
	}
}

// addTrouble aims at something that the application requests.
func (s *scenario) addTrouble(r seeded.Dice, victim *operation) {
	subject := seeded.Pick(r, victim.parts...).Subject
	byTarget := timeline.Trouble{Target: subject.Target}
	byRoute := timeline.Trouble{Route: subject.Route}
	kind := seeded.Pick(r, "outage", "failing", "failing", "slow", "neighbour")
	from := max(victim.at-r.UpTo(10*time.Second), 0)
	to := victim.at + seeded.Pick(r, 2*time.Second, 20*time.Second, 90*time.Second)*s.tempo
	var t timeline.Trouble
	switch kind {
	case "outage":
		t.Status = seeded.Pick(r, 500, 502, 503)
	case "failing":
		t = seeded.Pick(r, byTarget, byTarget, byRoute)
		t.Status = seeded.Pick(r, 500, 503, 504)
		t.Plain = r.OneIn(2)
		// Zerion limits some routes to a part of the plan.
		if s.provider == fakeprovider.Zerion && t.Route != "" && r.OneIn(2) {
			t.Status = http.StatusTooManyRequests
			t.Plain = false
		}
	case "slow":
		t = seeded.Pick(r, byTarget, byRoute)
		t.Delay = seeded.Pick(r, 3*time.Second, 7*time.Second)
	case "neighbour":
		s.neighbours = append(s.neighbours, neighbour{from, to, seeded.Pick(r, 0.1, 0.5, 1)})
		return
	}
	t.From, t.To = from, to
	s.troubles = append(s.troubles, t)
}

// addBrokenWallets may fail all pages of one or several wallets. Their owners keep loading them, and
// after each load another user requests a healthy wallet.
func (s *scenario) addBrokenWallets(r seeded.Dice) {
	if s.plan != zerion || r.OneIn(2) {
		return
	}
	const gap = 600 * ms // It keeps these requests within the short window.
	s.habits = append(s.habits, "broken wallets")
	broken := seeded.Pick(r, 1, 1, 3, 5)
	at := s.begin + r.UpTo((s.length-s.begin)/2)
	trouble := timeline.Trouble{From: at, Status: seeded.Pick(r, 500, 503)}
	add := func(n int, route string) {
		op := wallet(n, route)
		op.at, op.sdk = at, sdks[0]
		s.operations = append(s.operations, &op)
		at += gap
	}
	pages := []string{"portfolio", "positions", "transactions", "nft-positions"}
	for load := range 4 {
		for n := range broken {
			for _, route := range pages {
				add(n, route)
			}
		}
		add(100+load, seeded.Pick(r, pages...))
		at += r.UpTo(3 * time.Second)
	}
	trouble.To = at
	for n := range broken {
		trouble.Wallet = walletAddress(n)
		s.troubles = append(s.troubles, trouble)
	}
}

// addWriteBatches may send writes among the reads of batches. Half of the time, one of them meets a trouble.
func (s *scenario) addWriteBatches(r seeded.Dice) {
	if s.plan != alchemy || r.OneIn(2) {
		return
	}
	s.habits = append(s.habits, "writes in batches")
	reads := s.drawCalls(r)
	client := seeded.Pick(r, sdks...)
	first := len(s.operations)
	for range 2 + r.IntN(5) {
		at := r.UpTo(s.length)
		op := reads(popular(r, 4), at)
		for range seeded.Pick(r, 1, 1, 3) {
			op.parts = slices.Insert(op.parts, r.IntN(len(op.parts)+1), drawWrite(r))
		}
		op.at, op.sdk = at, client
		s.operations = append(s.operations, &op)
	}
	if r.OneIn(2) {
		s.addTrouble(r, seeded.Pick(r, s.operations[first:]...))
	}
}

// addReloads may send a request twice, the second time with no-cache, and mostly within the same
// second of the header Date. A third request shows which response was stored.
func (s *scenario) addReloads(r seeded.Dice) {
	if r.OneIn(2) {
		return
	}
	s.habits = append(s.habits, "reloads")
	request := s.drawShape(r)
	for range 3 {
		at := s.begin + r.UpTo(s.length-s.begin)
		subject := popular(r, 20)
		for n := range 3 {
			op := request(subject, at)
			op.at, op.sdk, op.noCache = at, sdks[0], n == 1
			s.operations = append(s.operations, &op)
			at += s.latency + 60*ms + r.UpTo(300*ms)
		}
	}
}

// addTokenViews may read the tokens of a few wallets repeatedly, at times together with the head.
func (s *scenario) addTokenViews(r seeded.Dice) {
	if s.plan != alchemy || r.OneIn(2) {
		return
	}
	s.habits = append(s.habits, "token views")
	at := r.UpTo(s.length / 2)
	for range 12 {
		method := seeded.Pick(r, "alchemy_getTokenBalances", "alchemy_getTokenBalances", "alchemy_getTokenMetadata", "alchemy_getAssetTransfers")
		op := operation{at: at, sdk: sdks[0], parts: []part{read(method, popular(r, 2), 0)}}
		if r.OneIn(4) {
			op.parts = append(op.parts, call("eth_blockNumber", ""))
		}
		s.operations = append(s.operations, &op)
		at += r.UpTo(1500 * ms)
	}
}

const routeResetsAt = 9 * time.Hour

// prolongRouteLimits may make a route's limit last for hours. Zerion then states its reset.
func (s *scenario) prolongRouteLimits(r seeded.Dice) {
	for i, t := range s.troubles {
		if t.Status == http.StatusTooManyRequests && r.OneIn(2) {
			s.troubles[i].To = routeResetsAt
			for _, op := range s.operations {
				op.routeSpent = op.routeSpent || op.meets(t)
			}
		}
	}
}
