// SPDX-License-Identifier: Apache-2.0
// Numbers and events as people say them.

const NOTHING = "–";
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (n) => (n < 1e5 ? n.toLocaleString("en") : compact.format(n));
export const byName = (object) => Object.entries(object).sort(([a], [b]) => a.localeCompare(b));

export function percent(ratio) {
  if (ratio == null) return NOTHING;
  return ratio > 0 && ratio < 0.001 ? "<0.1%" : `${+(100 * ratio).toFixed(1)}%`;
}

export function duration(us) {
  if (us == null) return NOTHING;
  return us < 1e6 ? `${+(us / 1e3).toPrecision(2)} ms` : `${+(us / 1e6).toPrecision(2)} s`;
}

// In UTC, as the logs are; with its day, unless that is today.
export function moment(ms) {
  const [day, time] = new Date(ms).toISOString().split(/[T.]/);
  return new Date().toISOString().startsWith(day) ? time : `${day.slice(5)} ${time.slice(0, 5)}`;
}

const joined = (...parts) => parts.filter(Boolean).join(" · ");
const MEMBER_STATES = { alive: "up", suspect: "degraded", dead: "down", left: "drained" };
const PRIMARY_STATES = { known: "up", none: "degraded", conflict: "down" };
const LEVELS = { error: "down", warn: "degraded" };

function rolloutStep({ target, status }, member) {
  const query = new URLSearchParams(target.split("?")[1]);
  return [status >= 400 ? "degraded" : null, `Revision ${query.get("revision")}: ${query.get("state")?.replace("on_trial", "being tested").replace("_", " ")}`, member];
}

// From an event's fields: its colour, its headline, and what else is worth a line.
const SENTENCES = new Map(Object.entries({
  "cluster.member": (f) => [MEMBER_STATES[f.to], `${f.member} ${f.to === "left" ? "has" : "is"} ${f.to}`],
  "steer.region_down": (f) => ["down", `${f.region} ${f.passive ? "is down" : "was removed from DNS"}`, joined(f.reason, f.name)],
  "steer.region_up": (f) => ["up", f.passive ? `${f.region} is a healthy standby` : `${f.region} ${f.added === false ? "is in" : "was added to"} DNS`,
    joined(f.reason !== "up" && f.reason, f.name)],
  "steer.admits": (f) => [f.own_pct < 100 ? "degraded" : "up", `${f.region} keeps ${f.own_pct}% of its clients`, joined(f.reason, f.name)],
  "steer.edge_ejected": (f) => ["degraded", `${f.edge} was ejected`, joined(f.reason, f.service)],
  "steer.edge_restored": (f) => ["up", `${f.edge} is no longer ejected`, f.service],
  "steer.override": (f) => ["drained", `Override: ${f.kind} ${f.region}`, joined(f.reason, f.service)],
  "admin.change": (f, times, member) => f.method === "ROLLOUT" ? rolloutStep(f, member) : [f.status >= 400 ? "degraded" : null, f.status >= 500 ? "Admin change not confirmed" : f.status >= 400 ? "Admin change refused" : "Admin change", `${f.method} ${f.target}${times}`],
  "origin.down": (f, times, member) => ["down", `Origin ${f.server} is down`, joined(f.reason, `pool ${f.pool}`, member)],
  "origin.up": (f, times, member) => ["up", `Origin ${f.server} is up`, joined(`pool ${f.pool}`, member)],
  "edge.drain": (f, times, member) => (String(f.draining) === "true" ? ["drained", `${member} is draining`] : ["up", `${member} is no longer draining`]),
  "primary.changed": (f, times, member) => [PRIMARY_STATES[f.state], `Primary of ${f.service}: ${f.state === "known" ? f.region : f.state}`, member],
  "cluster.started": (f, times, member) => [null, `${member} started`],
  "config.loaded": (f, times, member) => [null, `${member} loaded its configuration`],
  "drill.incident_opened": (f) => ["down", "Incident opened", joined(f.reason, f.by)],
  "drill.incident_closed": (f) => [null, "Incident closed", f.by],
  "drill.began": (f) => ["drill", `Drill ${f.name} started`, `${f.fault} of ${f.target}, by ${f.owner}`],
  "drill.phase": (f) => ["drill", `Drill ${f.name}: ${f.phase}`],
  "drill.ended": (f) => ["drill", `Drill ${f.name} ended: ${f.outcome}`, f.reason],
}));

export function sentence({ event, member, level, fields, times }) {
  const { msg, ...others } = fields;
  const pairs = Object.entries(others).map(([key, value]) => `${key}=${value}`).join(" ");
  const state = event.startsWith("drill.") ? "drill" : LEVELS[level];
  const often = times ? ` ×${times}` : "";
  return SENTENCES.get(event)?.(fields, often, member) ?? [state, `${member}: ${msg ?? event}${often}`, joined(msg && event, pairs)];
}
