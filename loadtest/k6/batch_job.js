// A batch job sends 500 requests at once to a provider with a limit of 100/s and a burst
// of 100: first without waiting, then with max_wait: 10s. Needs CONTROL and TOKEN.
import http from 'k6/http';
import { sleep } from 'k6';
import { Gauge } from 'k6/metrics';
import { proxy, control, seen, expectLimits, reset, beyond, borrow, giveBack, orUndo, change, guard, percentiles, summary } from './lib.js';

const calls = 500, limit = { rate: 100, burst: 100 };
const gauges = (name) => ({ served: new Gauge('our_served_' + name), seconds: new Gauge('our_seconds_' + name), excess: new Gauge('our_beyond_the_limit_' + name) });
const without = gauges('without_waiting'), waiting = gauges('with_waiting');

export const options = {
  vus: 1, iterations: 1, batch: calls, batchPerHost: calls, summaryTrendStats: percentiles,
  thresholds: {
    http_req_failed: ['rate==0'], our_served_with_waiting: ['value==' + calls], our_served_without_waiting: ['value>0', 'value<' + calls],
    our_beyond_the_limit_with_waiting: ['value<=0'], our_beyond_the_limit_without_waiting: ['value<=0'],
  },
};
export const handleSummary = summary('batch_job');

function setMaxWait(value) {
  const res = change('PATCH', '/api/v1/config?wait=5s', { providers: { zerion: { max_wait: value } } });
  if (res.status !== 200) throw new Error('max_wait cannot be changed: ' + res.status + ' ' + res.body);
}

function job(result, maxWait) {
  sleep(3); // the bucket fills
  reset();
  const begin = Date.now(), params = { headers: { 'X-Proxy-Max-Wait': maxWait }, tags: { name: 'zerion' } };
  const responses = http.batch(Array.from({ length: calls }, (_, i) => ['GET', `${proxy()}/zerion/test?n=${begin}.${i}`, null, params]));
  result.seconds.add((Date.now() - begin) / 1000);
  result.served.add(responses.filter((res) => seen(res).status === 200).length);
  result.excess.add(beyond(limit));
}

export function setup() {
  guard();
  const config = http.get(control + '/api/v1/config', { headers: { Authorization: 'Bearer ' + (__ENV.TOKEN || '') } }).json();
  const before = { maxWait: config.providers.zerion.max_wait || '0s', limit: borrow('per_provider/zerion', limit) };
  orUndo(() => setMaxWait('10s'), () => giveBack(before.limit));
  return before;
}
export default function () {
  expectLimits();
  job(without, '0');
  job(waiting, '10s');
}
export function teardown(before) {
  setMaxWait(before.maxWait);
  giveBack(before.limit);
}
