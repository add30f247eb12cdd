// DOM helpers.

export function element<K extends keyof HTMLElementTagNameMap>(tag: K, className = "", text = ""): HTMLElementTagNameMap[K] {
  const e = document.createElement(tag);
  if (className) e.className = className;
  if (text) e.textContent = text;
  return e;
}

export function definitionList(fields: [string, string][]): HTMLElement {
  const dl = element("dl");
  for (const [name, value] of fields) dl.append(element("dt", "", name), element("dd", "", value));
  return dl;
}

export interface Link {
  /** A time or a duration, in a column of its own. */
  when: string;
  text: string;
  isCurrent?: boolean;
  follow(): void;
}

export function linkList(links: Link[]): HTMLElement {
  const list = element("ol", "links");
  for (const { when, text, isCurrent, follow } of links) {
    const button = Object.assign(element("button"), { onclick: follow, ariaCurrent: isCurrent ? "true" : null });
    button.append(element("span", "when", when), element("span", "", text));
    list.appendChild(element("li")).append(button);
  }
  return list;
}

export function find<T extends HTMLElement = HTMLElement>(selector: string): T {
  return document.querySelector<T>(selector)!;
}
