// Browser helpers for the tests.

import { chromium, type Browser, type Page } from "playwright-core";

export async function openBrowser(): Promise<Browser> {
  const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
  return chromium.launch({ executablePath, args: process.getuid!() === 0 ? ["--no-sandbox"] : [] });
}

export interface OpenedPage {
  page: Page;
  errors: string[];
  requests: string[];
  ready_ms: number;
}

export async function openPage(browser: Browser, url: string, size = { width: 1440, height: 900 }, colorScheme: "light" | "dark" = "light", initScript?: () => void): Promise<OpenedPage> {
  const page = await browser.newPage({ viewport: size, colorScheme, reducedMotion: "reduce" });
  if (initScript) await page.addInitScript(initScript);
  const errors: string[] = [];
  const requests: string[] = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  page.on("request", (request) => requests.push(request.url()));
  const startTime = performance.now();
  await page.goto(url);
  if (!url.includes("/index.html")) await page.waitForSelector("body[data-ready]", { timeout: 60_000 });
  await waitForRender(page);
  return { page, errors, requests, ready_ms: performance.now() - startTime };
}

/** Waits for two frames, so that drawing is complete. */
export async function waitForRender(page: Page): Promise<void> {
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done, 30)))));
}

/** Navigates to another fragment of the open page. */
export async function goTo(page: Page, url: string): Promise<void> {
  await page.goto(url);
  const time = Number(/at=([\d.]+)/.exec(url)![1]).toFixed(6);
  await page.waitForFunction((m) => document.querySelector("#cursor-time")!.textContent!.startsWith(m), time);
  await waitForRender(page);
}

export async function press(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
  await waitForRender(page);
}

export async function showView(page: Page, name: string): Promise<void> {
  await page.click(`#views button:text-is("${name}")`);
  await waitForRender(page);
}

export async function text(page: Page, selector: string): Promise<string> {
  return ((await page.locator(selector).first().textContent()) ?? "").trim();
}

/** The size of a browser's page on a small laptop. */
export const laptop = { width: 1366, height: 650 };

/** The labels of the arrows and operations that are drawn. */
export async function labelsOf(page: Page): Promise<string[]> {
  return (await text(page, "#lanes")).split("\n");
}

/** Whether an element can be seen in full without scrolling. */
export function isInSight(page: Page, selector: string): Promise<boolean> {
  return page.locator(selector).last().evaluate((e) => new Promise((done) => new IntersectionObserver(([entry]) => done(entry.intersectionRatio > 0.98)).observe(e)));
}

/** A row of the state table: role, term, vote, commit, applied, lease. */
export async function stateOf(page: Page, replica: string): Promise<string[]> {
  return page.locator(`#states tr[data-replica="${replica}"] td`).allTextContents();
}

/** Counts the canvas pixels between `top` and `bottom` that have this theme colour. */
export async function countPixels(page: Page, colour: string, top = 0, bottom = 1e6): Promise<number> {
  return page.evaluate(([name, from, to]) => {
    const value = getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
    const target = [1, 3, 5].map((i) => parseInt(value.slice(i, i + 2), 16));
    const canvas = document.querySelector<HTMLCanvasElement>("#lanes")!;
    const height = Math.min(canvas.height, Number(to)) - Number(from);
    const { data } = canvas.getContext("2d")!.getImageData(0, Number(from), canvas.width, height);
    let n = 0;
    for (let i = 0; i < data.length; i += 4) if (target.every((c, j) => Math.abs(data[i + j] - c) < 12) && data[i + 3] > 200) ++n;
    return n;
  }, [colour, top, bottom] as const);
}

/** The opacity of a canvas pixel, from 0 to 1. */
export async function opacity(page: Page, x: number, y: number): Promise<number> {
  return page.evaluate(([left, top]) => {
    const context = document.querySelector<HTMLCanvasElement>("#lanes")!.getContext("2d")!;
    return context.getImageData(left, top, 1, 1).data[3] / 255;
  }, [x, y] as const);
}

/** Counts the crosses of this theme colour: four diagonal arms, with gaps to the left and right. */
export async function countCrosses(page: Page, colour: string): Promise<number> {
  return page.evaluate((name) => {
    const value = getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
    const target = [1, 3, 5].map((i) => parseInt(value.slice(i, i + 2), 16));
    const canvas = document.querySelector<HTMLCanvasElement>("#lanes")!;
    const { data, width, height } = canvas.getContext("2d")!.getImageData(0, 0, canvas.width, canvas.height);
    const hasColour = (x: number, y: number) => data[4 * (y * width + x) + 3] > 90 && target.every((c, j) => Math.abs(data[4 * (y * width + x) + j] - c) < 40);
    const centres: [number, number][] = [];
    for (let y = 5; y < height - 5; ++y)
      for (let x = 5; x < width - 5; ++x) {
        const arms = [-3, 3].every((dx) => [-3, 3].every((dy) => hasColour(x + dx, y + dy)));
        if (arms && !hasColour(x - 4, y) && !hasColour(x + 4, y) && !centres.some(([px, py]) => Math.hypot(px - x, py - y) < 4)) centres.push([x, y]);
      }
    return centres.length;
  }, colour);
}

/** The URL of a view that is centred on `seconds` and is `span` seconds wide. */
export function viewUrl(url: string, seconds: number, span = 0.01, extraParams = ""): string {
  return `${url}#from=${seconds - span / 2}&to=${seconds + span / 2}&at=${seconds}${extraParams}`;
}
