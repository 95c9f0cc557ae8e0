// An incident, seen through `ferroctl dashboard`. Each test goes on where the one before has ended.
//
// Arguments: ferroctl; the process ids of m1 and m2 in a fresh cluster of three; and a folder for the screenshots, if they are wanted. The
// variables of ferroctl name all endpoints, and a certificate with the common name `client`.

import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';

import { checkAccess, newPage, provoked, run } from './driver.js';

const [ferroctl, m1, m2, folder] = process.argv.slice(2);
const ctl = (line) => execFileSync(ferroctl, line.split(' '), { encoding: 'utf8' });

const users = ['root', 'client'].flatMap((name) => [`user add ${name} --no-password`, `user grant-role ${name} root`]);
['role add root', ...users, 'auth enable', 'put /mode day'].forEach((line) => ctl(line));

// It is only told of the member that fails first.
const env = { ...process.env, ETCDCTL_ENDPOINTS: process.env.ETCDCTL_ENDPOINTS.split(',')[0] };
const relay = spawn(ferroctl, ['dashboard'], { env, stdio: ['ignore', 'pipe', 'inherit'] });
process.on('exit', () => relay.kill());
const url = new URL(String(await once(relay.stdout, 'data')));

async function open(browser, hash, options) {
  const page = await newPage(browser, url.origin, options);
  await page.goto(`${url}${hash}`);
  return page;
}

async function confirm(page, name, action) {
  await page.getByRole('button', { name }).click();
  await page.getByRole('dialog').getByRole('button', { name: action }).click();
}

/** Waits until the page shows these problems, and checks that `doctor` says the same. */
async function checkProblems(page, ids) {
  await page.waitForFunction((all) => [...document.querySelectorAll('.problem .summary')].map((one) => one.dataset.id).join() === all, ids.join());
  const { stdout, status } = spawnSync(ferroctl, ['doctor', '-w', 'json']);
  const problems = JSON.parse(stdout).filter(({ severity }) => severity === 'problem');
  assert.deepEqual([problems.map(({ id }) => id), status], [ids, ids.length ? 1 : 0]);
  for (const { summary } of problems) await page.getByText(summary).waitFor();
}

await run({
  async 'the token and the host are checked'() {
    const status = async (address, headers) => (await once(get(address, { headers, agent: false }), 'response'))[0].resume().statusCode;
    assert.deepEqual([await status(url), await status(url, { host: 'shop.example' }), await status(`${url.origin}/dashboard/members`)], [200, 403, 403]);
  },

  async 'the user of the certificate reads, watches and writes'(browser) {
    const page = await open(browser, '#key/%2Fmode');
    await page.getByText('day').waitFor();
    ctl('put /mode night');
    await page.getByText('night').waitFor();
    await confirm(page, 'Delete', 'Delete');
    await page.getByText('This key does not exist.').waitFor();
    await page.getByRole('link', { name: 'Usage' }).click();
    await page.getByText('client@127.0.0.1').first().waitFor();
  },

  async 'an alarm comes first, and is disarmed'(browser) {
    const post = async (method, request) => (await fetch(new URL(`v3/${method}`, url), { method: 'POST', body: JSON.stringify(request) })).json();
    const { header } = await post('maintenance/status', {});
    await post('maintenance/alarm', { action: 'ACTIVATE', memberID: header.member_id, alarm: 'NOSPACE' });
    const page = await open(browser, '#cluster');
    await checkProblems(page, ['alarm']);
    await checkAccess(page, 'an alarm');
    await confirm(page, 'Disarm NOSPACE', 'Disarm');
    await checkProblems(page, []);
  },

  async 'the page outlives a member'(browser) {
    const page = await open(browser, '#cluster');
    // So the leader moves at least once, and survives.
    for (const name of ['m2', 'm3']) {
      const state = await page.getByText(/^Leader m/).textContent();
      if (!state.includes(name)) await confirm(page, `Make leader: ${name}`, 'Make leader');
      await page.getByText(`Leader ${name},`).waitFor();
    }
    process.kill(Number(m1), 'SIGKILL');
    await checkProblems(page, ['member-down']);
    await page.getByRole('link', { name: 'Users' }).click();
    await page.getByRole('row', { name: /^client/ }).waitFor();
  },

  async 'without a quorum, the members are shown and other views say why they wait'(browser) {
    process.kill(Number(m2), 'SIGKILL');
    const page = await open(browser, '#cluster', { colorScheme: 'dark' });
    await checkProblems(page, ['no-quorum', 'member-down', 'member-down']);
    assert.deepEqual(await page.locator('.member h2').allTextContents(), ['m1 no answer', 'm2 no answer', 'm3 ']);
    await checkAccess(page, 'no quorum');
    if (folder) await page.screenshot({ path: `${folder}/dashboard-no-quorum.png` });
    await page.getByRole('link', { name: 'Keys' }).click();
    await page.getByText('as soon as the cluster has a quorum').waitFor();

    provoked.push('ERR_');
    relay.kill();
    await page.getByText('ferroctl does not answer.').waitFor();
  },
});
relay.kill();
