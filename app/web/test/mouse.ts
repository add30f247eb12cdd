// Does with clicks what a statement of a lesson does.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { click } from "./playground";

/** Delivers or drops the messages of one type, one row at a time. */
async function handleMessages(page: Page, [verb, isOldest, type, senders, receivers]: string[]): Promise<void> {
  const anyOf = (numbers?: string) => (numbers ? `[${numbers}]` : "\\d");
  const rows = page.locator(".message", { hasText: new RegExp(`^${anyOf(senders)} → ${anyOf(receivers)} [^(]*$`), has: page.locator(`[title^="Show this ${type},"]`) });
  assert.ok((await rows.count()) > 0, `no ${type} is in flight`);
  do await click(page, `#${await rows.first().locator(`button:text-is("${verb}")`).getAttribute("id")}`);
  while (!isOldest && (await rows.count()) > 0);
}

async function request(page: Page, [verb, key, value, replica]: string[]): Promise<void> {
  await page.fill("#key", key);
  if (value) await page.fill("#value", value);
  await click(page, `#replica-${replica}`, `#${verb}`);
}

const gestures: [RegExp, (page: Page, parts: string[]) => Promise<void>][] = [
  [/^(deliver|drop) all$/, (page, [verb]) => click(page, `#${verb}-all`)],
  [/^(deliver|drop) (oldest )?(\w+)(?: from ([\d ]*\d))?(?: to ([\d ]+))?$/, handleMessages],
  [/^(?:crash|restart) (\d)$/, (page, [replica]) => click(page, `#replica-${replica}`, "#power")],
  [/^campaign (\d)$/, (page, [replica]) => click(page, `#replica-${replica}`, "#timeout")],
  [/^(wipe|add|promote|remove) (\d)/, (page, [verb, replica]) => click(page, `#replica-${replica}`, `#${verb}`)],
  [/^cut (.+) from (.+)$/, (page, [some, others]) => click(page, ...some.split(" ").flatMap((a) => [`#replica-${a}`, ...others.split(" ").map((b) => `#link-${b}`)]))],
  [/^(heal|wait|run)(?: 400 ms| 3 s)?$/, (page, [verb]) => click(page, `#${verb}`)],
  [/^client \w (put|get)s (\w+)(?:=(\w+))? at (\d)$/, request],
  [/^client \w retries/, (page) => click(page, "#follow-0")],
];

export async function withMouse(page: Page, statement: string): Promise<void> {
  const [pattern, perform] = gestures.find(([candidate]) => candidate.test(statement)) ?? assert.fail(`no click does this: ${statement}`);
  await perform(page, pattern.exec(statement)!.slice(1));
}
