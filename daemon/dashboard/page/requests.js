// SPDX-License-Identifier: Apache-2.0
// The panel of /top and /tail. It shows personal data, so it sends no request until the operator starts it.
import { $, html, patch } from "./dom.js";
import { refusal } from "./stream.js";
import { count, duration, moment, percent } from "./words.js";

const PERIOD_MS = 1000;
const TIMEOUT_MS = 7000; // longer than a member waits for another
const MAX_LINES = 100;
const RESULTS = { failed: "down", slow: "degraded", refused: "degraded" };
const DETAILS = ["service", "route", "guard", "cache", "cache_peer", "rescue", "rescue_with", "pool", "origin", "reason", "id",
  "subnet", "answer_region", "steering", "transport"];

export async function query(route, params, token) {
  const response = await fetch(`${route}?${new URLSearchParams(Object.entries(params).filter(([, value]) => value))}`,
    { signal: AbortSignal.timeout(TIMEOUT_MS), headers: token ? { Authorization: `Bearer ${token}` } : {} });
  if (!response.ok) throw Object.assign(await refusal(response), { status: response.status });
  return response.json();
}

export const missingList = ({ missing = [] }) =>
  missing.map(({ member, reason }) => html("p.why", { "data-state": "degraded" }, `Not included: ${member}: ${reason}`));

function topTable({ by, rows, total, window_s, members, sampled }) {
  const row = (each) => html("tr", {}, html("th", { scope: "row" }, each.key ?? "All"), Object.entries({
    "Req/s": count(+each.requests_per_s.toPrecision(3)), "Share": percent(each.share), "Failed": percent(each.error_ratio),
    "Refused": percent(each.refused_ratio), "Mean": duration(each.mean_us), "Concurrency": each.concurrency.toFixed(1),
  }).map(([label, text]) => html("td", { "data-label": label }, text)));
  return [
    html("table", {},
      html("thead", {}, html("tr", {}, [by, "Req/s", "Share", "Failed", "Refused", "Mean", "Concurrency"].map((name) => html("th.quiet", {}, name)))),
      html("tbody", {}, [...rows, total].map(row))),
    html("p.quiet", {}, `The last ${window_s.toFixed(1)} s on ${count(members)} edges${sampled ? ", estimated from a sample" : ""}.`),
  ];
}

function line(record) {
  const { at_us, member, client, method, host = "", path, status, duration_us, first_byte_us, type, name, rcode } = record;
  const details = DETAILS.filter((key) => record[key] && record[key] !== "done").map((key) => `${key}=${record[key]}`);
  return html("li", { "data-state": RESULTS[record.result] },
    html("time.quiet", { title: `UTC, by the clock of ${member}` }, moment(at_us / 1000)),
    html("div", {}, rcode ? `${rcode} ${type} ${name}` : `${status} ${method ?? "-"} ${host}${path} in ${duration(duration_us)}`,
      html("small", {}, [member, client, first_byte_us != null && `first byte ${duration(first_byte_us)}`, ...details].filter(Boolean).join(" · "))));
}

// Returns a function that polls once, and returns what to show.
function viewOf(fields, tokenNow) {
  const { view, sort, id, ...filters } = fields;
  const reader = crypto.getRandomValues(new Uint32Array(2)).join("");
  let lines = [];
  return async () => {
    const isTop = !id && view !== "requests" && view !== "dns";
    const answer = await query(isTop ? "top" : "tail",
      { ...filters, ...(id ? { id } : isTop ? { by: view, sort, reader } : { dns: view === "dns" && 1, since: "10s", reader }) }, tokenNow());
    if (isTop) return [topTable(answer), missingList(answer)];
    lines = id ? answer.records.sort((a, b) => a.from_edge - b.from_edge) : [...answer.records.reverse(), ...lines].slice(0, MAX_LINES);
    const isSampled = answer.unread > 0 || answer.matched > Math.min(answer.records.length, MAX_LINES);
    return [html("ol", { tabindex: 0 }, lines.map(line)), missingList(answer),
      html("p.quiet", {}, isSampled ? "Showing a sample. Add a filter to see all." : lines.length === 0 && (id ? "No edge has a record of this ID." : "Nothing has matched yet."))];
  };
}

// Returns a function that stops the panel and removes its data.
export function watchRequests(tokenNow) {
  const form = $("#requests form");
  let current = null;

  function stop() {
    current = null;
    form.elements.pause.hidden = true;
  }

  form.elements.pause.onclick = stop;
  form.onsubmit = async (event) => {
    event.preventDefault();
    const fields = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));
    const poll = current = viewOf(fields, tokenNow);
    form.elements.pause.hidden = false;
    while (poll === current) {
      let isLast = Boolean(fields.id);
      const parts = document.hidden ? null : await poll().catch((error) => {
        isLast ||= error.status < 500;
        return html("output", {}, error.status === 403 ? "Client addresses and URLs need the admin token: click Unlock." : error.message);
      });
      if (poll !== current) return;
      if (parts) patch($("#requests > div"), parts);
      if (parts && isLast) stop();
      await new Promise((resolve) => setTimeout(resolve, PERIOD_MS));
    }
  };
  return () => {
    stop();
    patch($("#requests > div"));
  };
}
