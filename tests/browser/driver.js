// Runs tests in Chromium, and watches for what must not happen on any page. `CHROMIUM` may name the browser, and `ONLY` a test.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';

import axe from 'axe-core';
import { chromium } from 'playwright-core';

const browserPath = () => process.env.CHROMIUM ?? execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();

/** Everything that must not happen on any page. */
export const faults = [];
/** HTTP statuses and network errors that a test provokes. */
export const provoked = [];

/** A page that may only call addresses that begin with `base`. */
export async function newPage(browser, base, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1100, height: 800 }, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => faults.push(`error on the page: ${error.stack}`));
  page.on('dialog', (dialog) => faults.push(`a script has run: ${dialog.message()}`));
  page.on('console', (message) => {
    const isExpected = provoked.some((error) => new RegExp(`(status of |net::)${error}`).test(message.text()));
    if (message.type() === 'error' && !isExpected) faults.push(`console: ${message.text()}`);
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(base)) faults.push(`request to another host: ${request.url()}`);
  });
  return page;
}

export async function checkAccess(page, what) {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => globalThis.axe.run());
  const texts = violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).join('\n  ')}`);
  assert.deepEqual(texts, [], `accessibility of ${what}`);
}

/** Runs the tests in order, and sets the exit code. */
export async function run(tests) {
  // Chromium looks for updates and for its maker's hosts otherwise.
  const quiet = ['--disable-background-networking', '--disable-component-update', '--disable-quic', '--disable-sync', '--no-first-run'];
  const browser = await chromium.launch({ executablePath: browserPath(), args: quiet });
  let failed = 0;
  const only = process.env.ONLY ?? '';
  const chosen = Object.entries(tests).filter(([name]) => name.includes(only));
  for (const [name, test] of chosen) {
    try {
      await test(browser);
      assert.deepEqual(faults, []);
      console.log(`ok: ${name}`);
    } catch (error) {
      failed += 1;
      console.log(`FAILED: ${name}\n${error.stack}`);
    }
    await Promise.all(browser.contexts().map((context) => context.close()));
    faults.length = 0;
    provoked.length = 0;
  }
  await browser.close();
  console.log(`${chosen.length - failed} passed, ${failed} failed`);
  process.exitCode = failed ? 1 : 0;
}
