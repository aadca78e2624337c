// Requests in k6 block, and those in Node do not. A worker sends them while the main thread waits.
import http from 'node:http';
import { MessageChannel, Worker, isMainThread, receiveMessageOnPort, workerData } from 'node:worker_threads';

/** @typedef {{method: string, url: string, body: ?string, headers: Object<string, string>}} Request */
/** @typedef {{status: number, body: ?string, headers: Object<string, string>}} Reply */

/** @returns {function(Request): Reply} a function that sends a request, and blocks until it has ended */
export function connect() {
  const { port1, port2 } = new MessageChannel();
  const done = new Int32Array(new SharedArrayBuffer(4));
  new Worker(new URL(import.meta.url), { workerData: { port: port2, done }, transferList: [port2] }).unref();
  return (request) => {
    Atomics.store(done, 0, 0);
    port1.postMessage(request);
    while (Atomics.load(done, 0) === 0) {
      if (Atomics.wait(done, 0, 0, 60_000) === 'timed-out') throw new Error(`${request.url} does not respond`);
    }
    return receiveMessageOnPort(port1).message;
  };
}

const agent = new http.Agent({ keepAlive: true });

/**
 * As in k6, header names are canonical, and a failed request has status 0 and no body.
 * @param {Request} request
 * @returns {Promise<Reply>}
 */
async function send({ method, url, body, headers }) {
  try {
    const response = await new Promise((resolve, reject) => {
      http.request(url, { method, headers, agent }, resolve).on('error', reject).end(body ?? undefined);
    });
    const reply = { status: response.statusCode, body: '', headers: {} };
    for (const [name, value] of Object.entries(response.headers)) {
      reply.headers[name.replace(/(^|-)[a-z]/g, (start) => start.toUpperCase())] = String(value);
    }
    for await (const text of response.setEncoding('utf8')) reply.body += text;
    return reply;
  } catch {
    return { status: 0, body: null, headers: {} };
  }
}

if (!isMainThread) {
  const { port, done } = workerData;
  port.on('message', async (request) => {
    port.postMessage(await send(request));
    Atomics.store(done, 0, 1);
    Atomics.notify(done, 0);
  });
}
