// Keeps the page up to date: once a second it fetches the page again, as the
// server renders it, and brings what is shown into line. Elements that stay are
// kept, so focus, selection and open forms survive. All formatting is the server's.
(() => {
"use strict";
const PERIOD = 1000, PATIENCE = 4000, STALE = 5000; // milliseconds
const $ = (id) => document.getElementById(id);
const ask = (url) => fetch(url, { cache: "no-store", headers: { Accept: "application/json" }, signal: AbortSignal.timeout(PATIENCE) });
// t is an English text in the language of the page, with the values in place of %s.
const texts = JSON.parse(document.documentElement.dataset.texts || "{}");
const t = (text, ...values) => (texts[text] || text).replace(/%s/g, () => values.shift());
function text(e, value) {
  if (e.textContent !== value) e.textContent = value;
}

// ---- the page as it is now ----
// fetchPage is the page as a document: null without an answer, undefined if the
// answer is not the page. An XMLHttpRequest parses HTML without running scripts and
// without the text sinks that the page's policy forbids.
const fetchPage = () => new Promise((resolve) => {
  const request = new XMLHttpRequest();
  request.open("GET", "status?format=html&lang=" + document.documentElement.lang + "&filter=" + encodeURIComponent($("filter")?.value ?? ""));
  request.responseType = "document";
  request.timeout = PATIENCE;
  request.onload = () => resolve(request.status === 200 ? request.response ?? undefined : undefined);
  request.onerror = request.ontimeout = () => resolve(null);
  request.send();
});
// morph makes the element a like b. Children with a data-key are matched by it, the
// others by their place.
function morph(a, b) {
  if (a.hasAttribute("data-local")) return; // the script's own, not the server's
  if (a.nodeName === "DETAILS") b.open = a.open; // The reader decides what is folded.
  for (const name of a.getAttributeNames()) if (!b.hasAttribute(name)) a.removeAttribute(name);
  for (const { name, value } of b.attributes) if (a.getAttribute(name) !== value) a.setAttribute(name, value);
  const key = (n) => n.dataset?.key, wanted = new Set([...b.children].map(key)), rows = new Map();
  for (const e of [...a.children]) {
    if (key(e) === undefined) continue;
    if (wanted.has(key(e))) rows.set(key(e), e); else e.remove();
  }
  let at = a.firstChild;
  for (const n of b.childNodes) {
    let e = key(n) === undefined ? at : rows.get(key(n));
    if (!e || e.nodeName !== n.nodeName || key(e) !== key(n)) e = document.importNode(n, true);
    else if (e.nodeType === Node.ELEMENT_NODE) morph(e, n);
    else if (e.data !== n.data) e.data = n.data;
    if (e === at) at = at.nextSibling; else a.insertBefore(e, at);
  }
  while (at) { const next = at.nextSibling; at.remove(); at = next; }
}

// A phone shows problems and quotas, and folds the rest.
function fold(page) {
  if (!matchMedia("(max-width: 640px)").matches) return;
  for (const e of page.querySelectorAll("details")) e.open = false;
}
const unfold = (e) => e?.closest("details")?.setAttribute("open", "");

// ---- once a second ----
const version = (page) => page.querySelector("script[src]")?.getAttribute("src");
let newest = "", changedAt = Date.now(); // the time that the newest page shows, and when it came
let trouble = ""; // why the page is not live
function show(page) {
  if (!page.querySelector("main") || version(page) !== version(document)) {
    trouble = t("The controller has another version of this page; reload it");
    return;
  }
  fold(page);
  morph(document.querySelector("main"), page.querySelector("main"));
  morph($("updated"), page.getElementById("updated"));
  document.title = page.title;
  if ($("updated").dateTime !== newest) { newest = $("updated").dateTime; changedAt = Date.now(); }
  trouble = Date.now() - changedAt > STALE ? t("The controller returns old figures") : "";
}
async function poll() {
  const page = await fetchPage();
  if (page) show(page);
  else trouble = page === null ? t("The controller does not respond") : t("The controller's response is not valid");
  freshness();
  setTimeout(poll, document.hidden ? 5 * PERIOD : PERIOD);
}
function freshness() {
  document.body.classList.toggle("stale", !!trouble);
  text($("pulse"), trouble ? t("not live") : t("live"));
  $("pulse").dataset.state = trouble ? "lost" : "live";
  $("banner").hidden = !trouble;
  if (!trouble) return;
  text($("trouble"), trouble + t("."));
  text($("age"), t("What you see is from %s UTC, %s s old. Trying again.", $("updated").textContent, Math.floor((Date.now() - changedAt) / 1000)));
  const headline = $("headline"), known = t("Last known: ");
  if (!headline.textContent.startsWith(known)) text(headline, known + headline.textContent);
  document.title = t("Not live") + " · API Proxy";
}
// Behind a balancer a node may answer instead of the API: its health names it.
// That, or a 404, settles it; an outage ends some time.
async function findAPI() {
  const health = await ask("health").then((a) => a.json()).catch(() => null);
  const status = health?.node ? 404 : await ask("api/v1/limits").then((a) => a.status, () => 0);
  if (status < 200 || status >= 500) setTimeout(findAPI, 5000);
  else if (status !== 200) {
    document.body.classList.add("elsewhere");
    $("elsewhere").hidden = false;
  }
}

// ---- changes ----
let memory = ""; // the token, where the browser has no session storage
const token = {
  get() { try { return sessionStorage.getItem("admin-token") || ""; } catch { return memory; } },
  set(value) { memory = value; try { value ? sessionStorage.setItem("admin-token", value) : sessionStorage.removeItem("admin-token"); } catch { /* memory serves */ } },
};
let author = "";
// Every dialog gets the same fields above its buttons.
for (const buttons of document.querySelectorAll("dialog>form>.buttons")) {
  buttons.before($("change-fields").content.cloneNode(true));
}
function say(form, level, ...lines) {
  const box = form.querySelector(".result");
  box.dataset.level = level;
  box.replaceChildren(...lines.filter(Boolean).map((line) => {
    const p = document.createElement("p");
    p.textContent = line;
    return p;
  }));
}
function open(dialog, title, subject) {
  const form = dialog.querySelector("form");
  form.reset();
  for (const e of form.querySelectorAll("label[hidden]")) e.hidden = false;
  form.dataset.subject = subject;
  say(form, "ok");
  dialog.querySelector("h2").textContent = title;
  form.elements.token.value = token.get();
  form.elements.author.value = author;
  dialog.showModal();
  return form;
}
async function openLimit(name, path) {
  const form = open($("limit-dialog"), t("Limit of %s", name), path), { rate, burst } = form.elements;
  offerWindows(form, {}, name);
  rate.focus();
  try {
    const answer = await ask("api/v1/limits");
    const all = await answer.json();
    const l = path.startsWith("per_provider/") ? (all.per_provider || {})[name] : all[name];
    if (answer.ok && form.dataset.subject === path && path.startsWith("per_provider/")) offerWindows(form, all, name);
    if (answer.ok && l && form.dataset.subject === path && !rate.value && !burst.value) {
      rate.value = String(l.rate); // as it was written: 5/m
      burst.value = String(l.burst);
      rate.select();
    }
  } catch { /* then the form begins empty */ }
}
/**
 * offerWindows lets the form choose among a provider's rate limit, its windows and those that can be added.
 * @param {HTMLFormElement} form
 * @param {{windows?: Object<string, string|number>[], tightest?: string[]}} limits
 * @param {string} provider
 */
function offerWindows(form, { windows = [], tightest = [] }, provider) {
  const own = windows.filter((w) => w.provider === provider);
  const option = (label, name, data) => {
    const e = new Option(label + (tightest.includes(name) ? " · " + t("tightest rate") : ""), name);
    Object.assign(e.dataset, data);
    return e;
  };
  const options = own.map((w) => option(`${w.name} (${w.unit}/${w.per})`, w.name, { account: w.account, window: w.window, limit: w.limit }));
  for (const [account, name] of new Map(own.map((w) => [w.account, w.name]))) {
    for (const window of ["second", "minute", "hour", "day", "week", "month"]) {
      const added = name.replace(/[^/]+$/, window);
      if (!own.some((w) => w.name === added)) options.push(option(t("Add %s", added), added, { account, window }));
    }
  }
  form.elements.which.replaceChildren(option(t("Our rate limit"), provider, {}), ...options);
  form.querySelector(".which").hidden = !own.length;
  showChosenLimit(form);
}
/** @param {HTMLFormElement} form */
function showChosenLimit(form) {
  const { window, limit = "" } = form.elements.which.selectedOptions[0].dataset;
  for (const e of form.querySelectorAll(".of-rate")) e.hidden = !!window;
  for (const e of form.querySelectorAll(".of-window")) e.hidden = !window;
  form.elements.amount.value = limit;
  form.elements.removal.checked = form.elements.all.checked = false;
}
// bytes writes a text in the way in which a header can carry it: as UTF-8.
const bytes = (text) => String.fromCharCode(...new TextEncoder().encode(text));
// send makes one change and tells how it ended; the answer's body, or null.
async function send(form, method, url, body, headers) {
  const { token: secret, author: who } = form.elements;
  token.set(secret.value.trim());
  author = who.value.trim();
  headers["Content-Type"] ??= "application/json";
  if (token.get()) headers.Authorization = "Bearer " + bytes(token.get());
  if (author) headers["X-Change-Author"] = bytes(author);
  const buttons = form.querySelectorAll("[type=submit]");
  for (const b of buttons) b.disabled = true;
  say(form, "ok", t("Sending…"));
  try {
    const answer = await fetch(url, { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(15000) });
    const got = await answer.json().catch(() => ({})) || {};
    if (answer.ok) return got;
    if (answer.status === 401) { token.set(""); secret.value = ""; secret.parentElement.hidden = false; secret.focus(); }
    if (method === "GET" && answer.status === 404) return say(form, "warn", got.detail);
    const problems = [].concat(got.problems || got.errors || []).map((p) => typeof p === "string" ? p :
      [p.path || p.location, [p.message, p.remedy && "(" + p.remedy + ")"].filter(Boolean).join(" ")].filter(Boolean).join(": "));
    say(form, "bad", t("Refused: %s", answer.status === 401 ? t("the token is missing or wrong") : got.title || t("status %s", answer.status)), got.detail, ...problems);
  } catch {
    say(form, "bad", t("No response from the controller."), method !== "GET" && t("Whether the change was made is unknown: look at the revision."));
  } finally {
    for (const b of buttons) b.disabled = false;
  }
  return null;
}
const because = (form) => {
  const reason = form.elements.reason.value.trim();
  return reason ? { "X-Change-Reason": bytes(reason) } : {};
};
const plain = (value) => value === undefined ? t("none") : typeof value === "string" ? value : JSON.stringify(value);
const differences = (changes) => changes.map((c) => c.path + ": " + plain(c.old) + " → " + plain(c.new));
// publish makes a change that leads to a new revision, or shows what it would change.
async function publish(form, preview, method, url, body, headers) {
  const got = await send(form, method, url + (url.includes("?") ? "&" : "?") + (preview ? "dry_run=true" : "wait=2s"), body, { ...headers, ...because(form) });
  if (!got) return null;
  const warns = form.parentElement.id !== "budget-dialog"; // A patch repeats the warnings of the whole document.
  const warnings = (warns && got.warnings || []).map((w) => w.path + ": " + w.message + (w.remedy ? " (" + w.remedy + ")" : ""));
  if (preview) return say(form, "", got.changes.length ? t("This would change:") : t("Nothing would change."), ...differences(got.changes), ...warnings);
  const pending = (got.pending || []).map((p) => p.id + (p.reason ? ": " + p.reason : ""));
  const all = got.applied >= got.nodes;
  say(form, all && !warnings.length ? "ok" : "warn", got.nodes === 1 ? t("Applied on %s of %s node, revision %s.", got.applied, 1, got.revision)
    : t("Applied on %s of %s nodes, revision %s.", got.applied, got.nodes, got.revision),
    !all && t("The others follow when they can:"), ...pending, ...warnings);
  return got;
}
/** @param {HTMLFormElement} form @param {boolean} preview */
function changeWindow(form, preview) {
  const { which, removal, all } = form.elements, { account, window } = which.selectedOptions[0].dataset, amount = form.elements.amount.value.trim();
  const url = `api/v1/limits/${form.dataset.subject}/windows/${window}?account=${account}&all=${all.checked}`;
  if (removal.checked) return publish(form, preview, "DELETE", url, undefined, {});
  if (!amount) return say(form, "bad", t("Give an amount."));
  return publish(form, preview, "PUT", url, { limit: /^\d+(\.\d+)?$/.test(amount) ? Number(amount) : amount }, {});
}
async function changeLimit(form, preview) {
  if (form.elements.which.selectedIndex > 0) return changeWindow(form, preview);
  const rate = form.elements.rate.value.trim(), burst = form.elements.burst.value.trim();
  if (!rate || burst && !/^\d+$/.test(burst)) return say(form, "bad", rate ? t("The burst must be a whole number.") : t("Give a rate."));
  const body = { rate: /^\d+(\.\d+)?$/.test(rate) ? Number(rate) : rate };
  if (burst) body.burst = Number(burst);
  return publish(form, preview, "PUT", "api/v1/limits/" + form.dataset.subject, body, {});
}
async function purge(form) {
  const body = { provider: form.dataset.subject }, prefix = form.elements.prefix.value.trim();
  if (prefix) body.prefix = prefix;
  const got = await send(form, "POST", "api/v1/cache/purge", body, because(form));
  if (got) say(form, got.pending ? "warn" : "ok", t("%s cached responses were removed, on %s of %s nodes.", got.entries, got.acknowledged, got.nodes),
    ...(got.pending || []).map((p) => t("Not yet: %s (%s)", p.id, p.reason)));
}
// choice is a row of a list of which one is chosen.
function choice(name, value, text) {
  const row = document.createElement("li"), label = document.createElement("label"), input = document.createElement("input");
  label.className = "choice";
  Object.assign(input, { type: "radio", name, value });
  label.append(input, text);
  row.append(label);
  return row;
}

// askList is null if the form has asked again meanwhile: a late answer must not replace a newer list.
async function askList(form, url) {
  const asked = form.asked = ask(url).then((a) => a.json()).catch(() => ({}));
  const got = await asked;
  return form.asked === asked ? got : null;
}

// ---- accounts ----
async function openAccount(provider, name) {
  const form = open($("account-dialog"), t("Account %s of %s", name, provider), name);
  form.dataset.provider = provider;
  form.querySelector(".ttl").hidden = true;
  $("orders").replaceChildren();
  if (!await listOrders(form)) say(form, "bad", t("No response from the controller."));
}
// listOrders offers what can be done with an account and its keys as they are now.
async function listOrders(form) {
  const { provider, subject: name } = form.dataset;
  const got = await askList(form, "api/v1/accounts");
  if (!got) return true;
  const account = got.accounts?.find((a) => a.provider === provider && a.name === name);
  if (!account) return false;
  const order = (path, action, subject, before, after) => {
    const row = choice("order", path, action);
    row.querySelector("input").dataset.change = subject + ": " + before + " → " + after;
    return row;
  };
  const state = (name) => ({ ok: t("ok"), missing: t("missing"), spent: t("spent"), no_key: t("no key"), disabled: t("disabled"), rejected: t("rejected") })[name] || name;
  $("orders").replaceChildren(
    account.state === "paused" ? order("resume", t("Resume the account"), t("the account"), t("paused"), t("in use")) :
      order("pause", t("Pause the account"), t("the account"), state(account.state), t("paused")),
    ...account.keys.map((k) => k.state === "ok" || k.state === "missing" ?
      order("keys/" + k.name + "/disable", t("Disable key %s", k.name), t("key %s", k.name), state(k.state), t("disabled")) :
      order("keys/" + k.name + "/enable", t("Enable key %s", k.name), t("key %s", k.name), state(k.state) + (k.reason ? " (" + k.reason + ")" : ""), t("in use"))));
  return true;
}
async function changeAccount(form, preview) {
  const chosen = form.querySelector("[name=order]:checked"), ttl = form.elements.ttl.value.trim();
  if (!chosen) return say(form, "bad", t("Choose an action."));
  const { change } = chosen.dataset;
  if (preview) return say(form, "", t("This would change:"), change);
  const body = ttl && !form.querySelector(".ttl").hidden ? { ttl } : {};
  const url = "api/v1/accounts/" + encodeURIComponent(form.dataset.provider) + "/" + form.dataset.subject + "/" + chosen.value + "?wait=2s";
  const got = await send(form, "POST", url, body, because(form));
  if (!got) return;
  const pending = got.pending || [];
  say(form, pending.length ? "warn" : "ok", pending.length ? t("Not yet applied on %s.", pending.join(", ")) : t("Done on all nodes."), change);
  await listOrders(form);
}

// ---- callers ----
function openCaller(name, action) {
  const form = open($("caller-dialog"), action === "disable" ? t("Disable %s", name) : t("Enable %s", name), name);
  form.dataset.action = action;
  form.querySelector(".ttl").hidden = action !== "disable";
}
async function changeCaller(form) {
  const ttl = form.elements.ttl.value.trim(), { subject, action } = form.dataset;
  const got = await send(form, "POST", "api/v1/callers/" + encodeURIComponent(subject) + "/" + action + "?wait=2s", ttl ? { ttl } : {}, because(form));
  if (!got) return;
  const pending = got.pending || [];
  say(form, pending.length ? "warn" : "ok", pending.length ? t("Not yet applied on %s.", pending.join(", ")) : t("Done on all nodes."));
}
// openBudget changes one window of a budget, or adds one if none is given.
function openBudget(caller, { provider = "", window = "", limit = "" }) {
  const form = open($("budget-dialog"), t("Budget of %s", [caller, provider, window].filter(Boolean).join(" · ")), caller);
  form.dataset.window = window;
  form.elements.provider.value = provider;
  form.elements.limit.value = limit;
  for (const e of form.querySelectorAll(".new")) e.hidden = !!window;
  form.elements[window ? "limit" : "provider"].select();
}
function changeBudget(form, preview) {
  const provider = form.elements.provider.value.trim(), amount = form.elements.limit.value.trim(), per = form.elements.per.value;
  if (!provider || !amount) return say(form, "bad", t("Give a provider and a limit."));
  const limit = /^\d+(\.\d+)?$/.test(amount) ? Number(amount) : amount, { subject, window } = form.dataset;
  const budget = window ? { [window]: { limit } } : { [per]: { limit, per } };
  return publish(form, preview, "PATCH", "api/v1/config", { callers: { [subject]: { budgets: { [provider]: budget } } } }, { "Content-Type": "application/merge-patch+json" });
}
async function explain(form) {
  const id = form.elements.namedItem("id").value.trim();
  if (!id) return say(form, "bad", t("Give a request id."));
  form.elements.token.value ||= token.get();
  form.elements.author.value = author;
  const got = await send(form, "GET", "api/v1/explain?request_id=" + encodeURIComponent(id), undefined, {});
  if (!got) return;
  const r = got.requests[0];
  say(form, "", r.cause, [r.method + " " + r.path + " → " + r.status, r.caller, r.node].filter(Boolean).join(" · "), ...r.said.map((s) => s.by + ": " + s.text));
}

// ---- history ----
async function openHistory() {
  const form = open($("history-dialog"), t("History"), "");
  $("revisions").replaceChildren();
  try {
    const got = await askList(form, "api/v1/config/revisions");
    if (!got) return;
    const { revisions } = got;
    form.dataset.subject = revisions[0].revision;
    $("revisions").replaceChildren(...revisions.map((r) =>
      choice("revision", r.revision, r.revision + " · " + r.time.slice(0, 16).replace("T", " ") + " · " + r.author + (r.reason ? ": " + r.reason : ""))));
  } catch { say(form, "bad", t("No response from the controller.")); }
}
// showRevision tells what a revision changed when it was published.
async function showRevision(form, n) {
  const got = await ask("api/v1/config/revisions/" + n).then((a) => a.json()).catch(() => ({}));
  if (new FormData(form).get("revision") !== n) return;
  say(form, "", got.changes ? t("Revision %s changed:", n) : t("What revision %s changed is not known.", n), ...differences(got.changes || []));
}
async function restore(form, preview) {
  const n = new FormData(form).get("revision");
  if (!n) return say(form, "bad", t("Choose a revision."));
  const got = await publish(form, preview, "POST", "api/v1/config/revisions/" + n + "/restore", undefined, { "If-Match": '"' + form.dataset.subject + '"' });
  if (got) form.dataset.subject = got.revision;
}
async function changeBreaker(form) {
  const action = new FormData(form).get("action"), reason = form.elements.reason.value.trim(), ttl = form.elements.ttl.value.trim();
  const body = {};
  if (reason) body.reason = reason;
  if (ttl && action === "trip") body.ttl = ttl;
  const got = await send(form, "POST", "api/v1/breakers/" + encodeURIComponent(form.dataset.subject) + "/" + action, body, {});
  if (got) say(form, "ok", { trip: t("Tripped: nothing is sent to it."), reset: t("Reset: it is closed."), auto: t("Automatic again.") }[action]);
}
document.addEventListener("click", (event) => {
  unfold($(event.target.closest("a")?.hash.slice(1)));
  const button = event.target.closest("button[data-do]");
  if (!button) return;
  const name = button.closest("[data-key]")?.dataset.key, inCard = button.closest("#providers");
  switch (button.dataset.do) {
  case "limit":
    openLimit(name, inCard ? "per_provider/" + encodeURIComponent(name) : name);
    break;
  case "cache": open($("cache-dialog"), t("Cache of %s", name), name); break;
  case "account": openAccount(button.closest(".card").dataset.key, name); break;
  case "disable": case "enable": openCaller(name, button.dataset.do); break;
  case "budget": openBudget(name, button.dataset); break;
  case "explain": {
    const form = $("explain").querySelector("form");
    form.elements.namedItem("id").value = button.dataset.id;
    unfold(form);
    form.scrollIntoView({ block: "nearest" });
    explain(form);
    break;
  }
  case "history": openHistory(); break;
  case "breaker": open($("breaker-dialog"), t("Breaker of %s", name), name); break;
  case "forget": token.set(""); button.form.elements.token.value = ""; break;
  case "close": button.closest("dialog").close();
  }
});
document.addEventListener("submit", (event) => {
  event.preventDefault();
  const form = event.target, preview = event.submitter?.dataset.preview !== undefined;
  ({ "limit-dialog": changeLimit, "breaker-dialog": changeBreaker, "cache-dialog": purge, "account-dialog": changeAccount, "history-dialog": restore,
    "caller-dialog": changeCaller, "budget-dialog": changeBudget, explain })[form.parentElement.id](form, preview);
});
document.addEventListener("input", ({ target }) => {
  if (target.id !== "filter") return;
  const url = new URL(location);
  url.searchParams.set("filter", target.value);
  history.replaceState(null, "", url);
});
$("limit-dialog").addEventListener("change", (event) => {
  if (event.target.name === "which") showChosenLimit(event.target.form);
});
$("history-dialog").addEventListener("change", (event) => {
  if (event.target.name === "revision") showRevision(event.target.form, event.target.value);
});
$("account-dialog").addEventListener("change", (event) => {
  if (event.target.name === "order") event.target.form.querySelector(".ttl").hidden = !/(pause|disable)$/.test(event.target.value);
});
$("breaker-dialog").addEventListener("change", (event) => {
  const form = event.target.form;
  form.querySelector(".ttl").hidden = new FormData(form).get("action") !== "trip";
});

document.documentElement.classList.add("scripted");
fold(document);
unfold($(location.hash.slice(1)));
poll();
setInterval(() => { if (trouble) freshness(); }, PERIOD);
findAPI();
})();
