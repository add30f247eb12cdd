// What is so now, in words and numbers.

import { bytes, count, roughly } from "../format";
import { element, find } from "../ui/dom";
import { colourOfServer } from "./past";
import { isHeard, leads, type News, type Server } from "./news";

export function fillHead(news: News): void {
  const here = news.servers.find((s) => s.is_self);
  const silent = news.servers.filter((s) => !isHeard(s)).map((s) => s.name);
  const leader = news.servers.find(leads);
  const place = find("#verdict");
  const all = news.servers.length;
  if (!leader) [place.dataset.state, place.textContent] = ["broken", "✕ nobody leads: writes wait"];
  else if (silent.length > 0) [place.dataset.state, place.textContent] = ["warned", `! ${silent.join(", ")} ${silent.length > 1 ? "are" : "is"} not heard; ${leader.name} leads`];
  else [place.dataset.state, place.textContent] = ["kept", `✓ ${leader.name} leads${all > 1 ? `, all ${all} servers are heard` : ", a cluster of its own"}`];
  find("#facts").textContent = `as ${here?.name ?? "this server"} sees it · term ${news.terms.at(-1) ?? "?"}`;
  document.title = `${leader ? "" : "✕ "}${here?.name ?? "Troupe"} · Troupe`;
}

/** Where a browser that is here can look; nothing where it can't. */
function pageOf(s: Server): string | undefined {
  if (s.http_port === 0 || s.is_self || s.host === "") return undefined;
  const isOnOneMachine = /^(127\.|\[::1\])/.test(s.host);
  return `${location.protocol}//${isOnOneMachine ? location.hostname : s.host}:${s.http_port}/`;
}

function nameOf(s: Server): HTMLElement {
  const page = pageOf(s);
  const name = element(page ? "a" : "span", "", s.name);
  if (page) (name as HTMLAnchorElement).href = page;
  return name;
}

export function fillServers(news: News): void {
  const last = (list: number[]) => list.at(-1) ?? 0;
  const time = (us: number) => (us > 0 ? roughly(us * 1000) : "–");
  const rows = news.servers.map((s, i) => {
    const isThere = isHeard(s);
    const row = element("tr", leads(s) ? "leader" : isThere ? "" : "down");
    const head = element("th");
    const mark = element("span", "mark");
    mark.style.background = `var(${colourOfServer(i)})`;
    head.append(mark, nameOf(s));
    head.scope = "row";
    head.title = s.address;
    const cell = (what: string, name: string, text: string) => {
      const place = element("td", "", text);
      place.dataset.what = what;
      if (name) place.dataset.name = name;
      return place;
    };
    const now = (text: string) => (isThere ? text : "–");
    row.append(
      head,
      cell("role", "", isThere ? (leads(s) ? "leads" : s.role) : "is not heard"),
      cell("commands", "requests/s", now(count(last(s.commands)))),
      cell("median", "median", now(time(last(s.median_us)))),
      cell("tail", "99 %", now(time(last(s.tail_us)))),
      cell("applied", "entry", count(s.applied)),
      cell("behind", "behind", now(count(s.lag))),
      cell("clients", "clients", now(count(s.clients))),
      cell("memory", "memory", now(bytes(s.memory))),
      cell("round_trip", "round trip", now(time(s.round_trip_us))),
    );
    return row;
  });
  find("#servers tbody").replaceChildren(...rows);
}

export function fillEvents(news: News): void {
  const rows = news.events.map((e) => {
    const row = element("li");
    const at = new Date(e.time);
    const time = element("time", "", at.toTimeString().slice(0, 8));
    time.dateTime = at.toISOString();
    time.title = at.toLocaleString();
    row.dataset.kind = e.kind;
    row.append(time, element("span", "", e.text));
    return row;
  });
  find("#events ol").replaceChildren(...rows);
}

/** The others may know more. */
export function sayThatNobodyAnswers(latest: News | undefined, seconds: number): void {
  const place = find("#failure");
  const here = latest?.servers.find((s) => s.is_self)?.name ?? "This server";
  place.replaceChildren(`${here} has not answered for ${seconds} s. `);
  const others = (latest?.servers ?? []).filter((s) => isHeard(s) && pageOf(s));
  others.forEach((s, i) => place.append(i === 0 ? "Ask " : " or ", nameOf(s)));
  place.hidden = false;
}
