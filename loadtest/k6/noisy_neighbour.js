// A batch job sends ten times a provider's limit of 100/s, beside an interactive service with
// 20/s. PRIORITY=normal makes them equal, APART=1 sends the service to the last node alone, and
// RATE=200 makes it greedy too. Needs CONTROL and TOKEN.
import crypto from 'k6/crypto';
import http from 'k6/http';
import exec from 'k6/execution';
import { Counter, Gauge, Rate } from 'k6/metrics';
import { proxy, proxies, rate, seen, expectLimits, reset, beyond, arrivals, borrow, giveBack, orUndo, change, duration, seconds, guard, percentiles, summary } from './lib.js';

const limit = { rate: 100, burst: 100 }, length = duration || '20s', priority = __ENV.PRIORITY || 'high';
const greedy = rate > limit.rate / 2, equalPart = (limit.rate / 2) * (seconds(length) - 1);
const count = new Counter('our_interactive_served'), served = new Rate('interactive_served'), used = new Gauge('our_part_of_the_limit_used'), excess = new Gauge('our_beyond_the_limit');

/** @param {string} name @param {number} perSecond @returns {object} */
const scenario = (name, perSecond) => ({ executor: 'constant-arrival-rate', exec: name, rate: perSecond, duration: length, preAllocatedVUs: 100 });
/** @param {string} caller @returns {string} */
const token = (caller) => 'k6-noisy-neighbour-' + caller;

export const options = {
  scenarios: { batch: scenario('batch', 1000), interactive: scenario('interactive', rate || 20) }, summaryTrendStats: percentiles,
  thresholds: {
    http_req_failed: ['rate==0'], interactive_served: greedy ? [] : [priority === 'high' ? 'rate>=0.99' : 'rate>=0.97'],
    our_interactive_served: greedy && priority !== 'high' ? ['count>=' + 0.9 * equalPart, 'count<=' + 1.1 * equalPart] : [],
    our_part_of_the_limit_used: ['value>=0.97'], our_beyond_the_limit: ['value<=0'],
  },
};
export const handleSummary = summary('noisy_neighbour');

/** @param {Object<string, ?object>} callers */
function setCallers(callers) {
  const res = change('PATCH', '/api/v1/config?wait=5s', { callers: callers });
  if (res.status !== 200) throw new Error('the callers cannot be changed: ' + res.status + ' ' + res.body);
}

const removeCallers = () => setCallers({ 'k6-batch': null, 'k6-interactive': null });

/** @param {string} caller @returns {boolean} whether the request was served */
function send(caller) {
  expectLimits();
  const node = __ENV.APART && caller === 'interactive' ? proxies[proxies.length - 1] : proxy();
  return seen(http.get(node + '/zerion/test?n=' + Math.random(), { headers: { 'X-Proxy-Token': token(caller) }, tags: { name: caller } })).status === 200;
}

/** @returns {object} what giveBack needs */
export function setup() {
  guard();
  /** @param {string} name @param {string} rank @returns {object} */
  const caller = (name, rank) => ({ tokens: [{ name: 'k6', sha256: crypto.sha256(token(name), 'hex') }], priority: rank });
  setCallers({ 'k6-batch': caller('batch', priority === 'high' ? 'low' : priority), 'k6-interactive': caller('interactive', priority) });
  const before = orUndo(() => borrow('per_provider/zerion', limit), removeCallers);
  reset();
  return before;
}

export function batch() { send('batch'); }

export function interactive() {
  const late = Date.now() - exec.scenario.startTime > 1000, ok = send('interactive');
  if (!late) return;
  served.add(ok);
  count.add(Number(ok));
}

/** @param {object} before */
export function teardown(before) {
  used.add(arrivals('zerion').arrivals / (limit.rate * seconds(length) + limit.burst));
  excess.add(beyond(limit));
  removeCallers();
  giveBack(before);
}
