// SPDX-License-Identifier: Apache-2.0
// The readiness panel: /readiness of the GTM that steers.
import { $, html, patch } from "./dom.js";
import { query } from "./requests.js";
import { count } from "./words.js";

const PERIOD_MS = 10000;
const RETRY_MS = 500;

const target = ({ region, share_pct, load_rps, full_pct, added_latency_ms, cold_cache_rps }) =>
  `${share_pct}% to ${region} (${count(load_rps)} req/s, ${full_pct === null ? "no capacity configured" : `${full_pct}% full`}, `
  + `${added_latency_ms ?? "?"} ms more, ${count(cold_cache_rps)} req/s more at origins)`;
const outcome = (label, { targets }) => targets.length > 0 && `${label}: ${targets.map(target).join(", ")}`;
const drill = (ms) => (ms ? `Last drill passed on ${new Date(ms).toISOString().slice(0, 10)}` : "No drill passed yet");

const item = (noun, { name, ready, findings }, ...details) =>
  html("li", { "data-state": ready ? "up" : "degraded", "data-name": name }, html("span.quiet", {}, noun),
    html("div", {}, `${name} ${ready ? "could be lost" : "could not be lost"}`,
      [...findings.map(({ blocking, text }) => `${blocking ? "Blocking" : "Warning"}: ${text}`), ...details].map((text) => text && html("small", {}, text))));

const items = ({ regions, gtms, notes }) => [
  regions.map((each) => item("Region", each, outcome("Now", each.now), outcome("At the peak", each.peak), drill(each.drill_passed_at_ms))),
  gtms.map((each) => item("GTM", each)),
  notes.map((text) => html("li.quiet", {}, text)),
];

// `overviewNow` returns null while the member is not connected.
export async function watchReadiness(overviewNow) {
  const overview = !document.hidden && overviewNow();
  const parts = overview && (overview.steered_by
    ? await query("readiness", { at: overview.steered_by }).then((report) => !report.pending && items(report),
      (error) => html("li.quiet", {}, `Unknown: ${error.message}`))
    : html("li.quiet", {}, "Unknown while no GTM answers."));
  if (parts) patch($("#readiness"), parts);
  setTimeout(watchReadiness, parts ? PERIOD_MS : RETRY_MS, overviewNow);
}
