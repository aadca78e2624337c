// Calls the functions of k6 scripts a few times, and prints one line for each script:
//   PROXY=... ORACLE=... CONTROL=... node --experimental-vm-modules standin.mjs SCRIPT...
// This is not k6: it makes no load, skips sleeps and evaluates no threshold. It is stricter about
// names: an unknown route, a missing JSON field or a threshold without samples is a failure.
// Like k6, it drops a sample that is no number with a warning, and calls no teardown after a failed setup.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import vm from 'node:vm';
import { connect } from './transport.mjs';

const iterations = 4;
const optionalFields = ['max_wait', 'toJSON'];
const builtInMetrics = ['checks', 'dropped_iterations', 'http_req_duration', 'http_req_failed'];
// The checks of these scripts hold only if their sleeps are real.
const timedScripts = ['breaker.js'];

// The scripts' default addresses may be those of a real proxy, so only these get requests.
const servers = ['PROXY', 'ORACLE', 'CONTROL'].flatMap((name) => process.env[name]?.split(',') ?? []);
const send = connect();

// Node 20 can crash if it collects a module that another one still imports, so all are kept.
/** @type {vm.Module[]} */
const loadedModules = [];

/** @param {vm.Module} module @returns {vm.Module} */
function keep(module) {
  loadedModules.push(module);
  return module;
}

/** @param {*} value @returns {*} the value, whose objects throw when a missing field is read */
function strict(value) {
  if (value === null || typeof value !== 'object') return value;
  return new Proxy(value, {
    get(target, field) {
      if (typeof field === 'string' && !(field in target) && !optionalFields.includes(field)) throw new Error(`the response has no field ${field}`);
      return strict(target[field]);
    },
  });
}

/** @param {...(number|{min: number, max: number})} statuses @returns {function(number): boolean} */
function expectedStatuses(...statuses) {
  return (status) => statuses.some((s) => s === status || (s.min <= status && status <= s.max));
}

/** Run is one run of a script. */
class Run {
  /** @type {Map<string, number>} */
  samples = new Map();
  expected = expectedStatuses({ min: 200, max: 399 });
  inSetup = false;
  writes = 0;
  slept = 0; // seconds, in the current scenario

  /** @param {string} file */
  constructor(file) {
    this.file = file;
    this.warn = (text) => console.log(`${path.basename(file)}: warning: ${text}`);
    this.globals = vm.createContext({ __ENV: { ...process.env }, __VU: 0, __ITER: 0, console: { warn: this.warn } });
  }

  /**
   * @param {string} method
   * @param {string} url
   * @param {?string} [body]
   * @param {{headers?: Object<string, string>, responseCallback?: null}} [params]
   * @returns {object} a response of k6
   */
  request(method, url, body = null, params = {}) {
    if (!servers.some((server) => url.startsWith(server + '/'))) throw new Error(`${url} is not at PROXY, ORACLE or CONTROL`);
    if (method !== 'GET') this.writes++;
    const request = { method, url, body, headers: { ...params.headers } };
    let reply = send(request);
    // A limit that a script has just changed may refuse requests for a moment.
    for (let i = 0; reply.status === 429 && i < 500; i++) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      reply = send(request);
    }
    const expected = params.responseCallback === null ? null : this.expected;
    const misunderstood = reply.status >= 400 && reply.status < 500 && !reply.headers['X-Provider'];
    if (expected ? !expected(reply.status) : misunderstood) throw new Error(`${method} ${url}: ${reply.status} ${reply.body}`);
    return { ...reply, timings: { duration: 0 }, json: () => strict(JSON.parse(reply.body ?? '')) };
  }

  /** @returns {Object<string, Object<string, *>>} the exports of the k6 modules that the scripts use */
  modules() {
    const { samples, warn } = this;
    class Metric {
      /** @param {string} name */
      constructor(name) {
        this.name = name;
      }

      /** @param {number|boolean} value @returns {void} */
      add(value) {
        if (value === null || Number.isNaN(Number(value))) warn(`${this.name} drops the value ${value}`);
        else samples.set(this.name, Number(value));
      }
    }
    const http = {
      request: (...args) => this.request(...args),
      get: (url, params) => this.request('GET', url, null, params),
      post: (...args) => this.request('POST', ...args),
      del: (...args) => this.request('DELETE', ...args),
      batch: (requests) => requests.slice(0, iterations).map((args) => this.request(...args)),
      setResponseCallback: (callback) => { this.expected = callback; },
      expectedStatuses,
    };
    const check = (value, conditions) => {
      const failed = Object.keys(conditions).filter((name) => !conditions[name](value));
      if (failed.length > 0 && !timedScripts.includes(path.basename(this.file))) throw new Error(`failed checks: ${failed}`);
      return failed.length === 0;
    };
    // A wait in setup ends the run, as the user's Ctrl-C would.
    const sleep = (seconds) => {
      if (this.inSetup) throw new Error(`setup waits ${seconds} s after ${this.writes} writes`);
      this.slept += seconds;
    };
    return {
      'k6': { check, sleep },
      'k6/http': { default: http },
      'k6/metrics': { Counter: Metric, Gauge: Metric, Rate: Metric, Trend: Metric },
      'k6/crypto': { default: { sha256: (text, encoding) => createHash('sha256').update(text).digest(encoding) } },
      'k6/execution': { default: { scenario: { startTime: Date.now() - 60_000 } } },
    };
  }

  /** @returns {Promise<Object<string, *>>} the exports of the script */
  async load() {
    const options = { context: this.globals };
    const modules = this.modules();
    const source = (file) => keep(new vm.SourceTextModule(readFileSync(file, 'utf8'), { ...options, identifier: file }));
    const script = source(this.file);
    await script.link((name) => {
      if (name.startsWith('./')) return source(path.join(path.dirname(this.file), name));
      if (!modules[name]) throw new Error(`the stand-in has no module ${name}`);
      return keep(new vm.SyntheticModule(Object.keys(modules[name]), function () {
        for (const [key, value] of Object.entries(modules[name])) this.setExport(key, value);
      }, options));
    });
    await script.evaluate();
    return script.namespace;
  }

  /** @returns {Promise<void>} */
  async play() {
    const script = await this.load();
    this.inSetup = true;
    const json = JSON.stringify(script.setup()); // k6 passes the result of setup on as JSON.
    const data = json && JSON.parse(json);
    this.inSetup = false;
    for (const scenario of Object.values(script.options.scenarios ?? { default: script.options })) {
      this.globals.__VU++;
      this.slept = 0;
      for (let i = 0; i < Math.min(iterations, scenario.iterations ?? iterations); i++) {
        this.globals.__ITER = i;
        script[scenario.exec ?? 'default'](data);
      }
      if (scenario.maxDuration) console.log(`${path.basename(this.file)}: ${scenario.exec ?? 'default'} sleeps ${this.slept} s of at most ${scenario.maxDuration}`);
    }
    script.teardown?.(data);
    for (const threshold of Object.keys(script.options.thresholds)) {
      const name = threshold.split('{')[0];
      if (!builtInMetrics.includes(name) && !this.samples.has(name)) throw new Error(`${name} has a threshold, but no value`);
    }
    const metrics = Object.fromEntries([...this.samples].map(([name, value]) => [name, { values: { value } }]));
    if (!script.handleSummary({ metrics, root_group: { checks: [], groups: [] } }).stdout) throw new Error('the summary is empty');
  }
}

for (const file of process.argv.slice(2)) {
  const result = await new Run(file).play().then(() => 'ok', (error) => error.message.trim());
  console.log(`${path.basename(file)}: ${result}`);
}
