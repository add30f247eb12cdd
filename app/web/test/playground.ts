// Starts the playground, and acts on its page.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { programs } from "./reports";

export const simulator = join(programs, "troupe-sim");
export const lessons = readdirSync("../sim/play/lessons").sort().map((name) => readFileSync(`../sim/play/lessons/${name}`, "utf8"));
export const screen = { width: 1366, height: 768 };

export async function startPlayground(port = "0", ...args: string[]) {
  const child = spawn(simulator, ["play", "--port", port, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const url = /http\S+/.exec(String(await Promise.race([once(child.stdout, "data"), exited])))![0];
  return { url, port: new URL(url).port, stop: () => (child.kill(), exited) };
}

export const settle = (page: Page) => page.waitForFunction(() => document.body.ariaBusy === "false");

export async function click(page: Page, ...selectors: string[]): Promise<void> {
  for (const selector of selectors) {
    await page.click(selector);
    await settle(page);
  }
}

export async function type(page: Page, statement: string): Promise<void> {
  await page.fill("#statement", statement);
  await page.press("#statement", "Enter");
  await settle(page);
}

export async function startLesson(page: Page, index: number, steps = 0): Promise<void> {
  await page.selectOption("#start", { index });
  await settle(page);
  await click(page, ...Array<string>(steps).fill("#next"));
}
