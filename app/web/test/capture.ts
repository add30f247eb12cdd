// Takes a screenshot of any page: node build.mjs run test/capture.ts PAGE.html[#fragment] OUTPUT.png [key...]

import { pathToFileURL } from "node:url";
import { openBrowser, openPage, press } from "./browser";

const [target, picture, ...keys] = process.argv.slice(2);
const [path, fragment] = target.split("#");
const browser = await openBrowser();
const { page } = await openPage(browser, pathToFileURL(path).href + (fragment ? `#${fragment}` : ""));
await press(page, ...keys);
await page.screenshot({ path: picture });
await browser.close();
