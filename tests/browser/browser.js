// The dashboard in a real browser, as a person uses it.
//
// Arguments: the client URLs of all members of a fresh cluster with a continuous backup, separated by commas; the number of keys in one
// level; and a folder for the screenshots, if they are wanted. `CHROMIUM` may name the browser.

import assert from 'node:assert/strict';

import { checkAccess, faults, newPage, provoked, run } from './driver.js';

const [urls, keys = '20000', folder] = process.argv.slice(2);
const members = urls.split(',');
const [base] = members;
const pod = (at) => `/registry/pods/shop/pod-${String(at).padStart(7, '0')}`;

const base64 = (text) => Buffer.from(text).toString('base64');

/** Calls the API of a member, without the page. */
async function api(method, request = {}, { url = base, token } = {}) {
  const headers = token ? { authorization: token } : {};
  const response = await fetch(`${url}/v3/${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  const answer = await response.json();
  assert.ok(response.ok, `${method}: ${answer.message}`);
  return answer;
}

const put = (key, value, options) => api('kv/put', { key: base64(key), value: base64(value) }, options);

async function fill() {
  const count = Number(keys);
  const operation = (at) => ({ request_put: { key: base64(pod(at)), value: base64('{}') } });
  for (let from = 0; from < count; from += 100) {
    await api('kv/txn', { success: Array.from({ length: Math.min(100, count - from) }, (_, at) => operation(from + at)) });
  }
  await put('/config/database/url', 'postgres://db-1.example/shop');
  await put('/config/database/url', 'postgres://db-2.example/shop');
  await put('/config/shop.json', '{"currency":"EUR","features":["search","cart"],"replicas":3}');
  await put('/config/shop.json', '{"currency":"EUR","features":["search","cart","gifts"],"replicas":4}');
}

const open = (browser, options) => newPage(browser, base, options);
const shot = (page, name) => folder && page.screenshot({ path: `${folder}/dashboard-${name}.png` });
const view = async (page, hash) => {
  await page.goto(`${base}/dashboard${hash}`);
  await page.locator('h1').waitFor();
};

async function checkLinedUp(locator) {
  const tops = await locator.evaluateAll((all) => all.map((one) => one.getBoundingClientRect().top));
  assert.deepEqual(tops, members.map(() => tops[0]));
}

const tests = {
  async 'the latency of the leader comes first'(browser) {
    const page = await open(browser);
    await page.goto(`${base}/dashboard`);
    await page.locator('.findings').waitFor();
    await page.getByText(/^Leader .*, term/).waitFor();
    await page.getByRole('img', { name: 'Commit a proposal' }).waitFor();
    await checkLinedUp(page.getByRole('heading', { name: 'Reach it from the leader' }));
    await checkAccess(page, 'latency');
  },

  async 'a change of the leader is seen'(browser) {
    if (members.length < 2) return;
    const page = await open(browser);
    await page.goto(`${base}/dashboard`);
    const state = page.locator('.state');
    await page.getByText(/^Leader /).waitFor();
    const [before] = (await state.textContent()).split(',');
    const { leader } = await api('maintenance/status');
    const { members: all } = await api('cluster/member/list');
    const url = all.find(({ ID }) => ID === leader).clientURLs[0];
    await api('maintenance/transfer-leadership', { targetID: all.find(({ ID }) => ID !== leader).ID }, { url });
    const since = Date.now();
    await page.waitForFunction((text) => !document.querySelector('.state').textContent.startsWith(text), before, { polling: 20 });
    console.log(`  seen after ${Date.now() - since} ms`);
    await page.getByText('Changes of the leader').waitFor();
  },

  async 'the members are listed'(browser) {
    const page = await open(browser);
    await view(page, '#cluster');
    await page.getByText(/^2\sGiB, \d+% used$/).first().waitFor();
    await page.getByText(/^ferrod \d+\.\d+\.\d+ \(\w+\)$/).first().waitFor();
    await checkLinedUp(page.getByText('For members'));
    await checkAccess(page, 'cluster');
    await page.getByRole('button', { name: 'Compact the history' }).click();
    await page.getByRole('dialog').getByText('Older values of all keys are forgotten').waitFor();
    await checkAccess(page, 'a dialog');
    await page.getByRole('button', { name: 'Cancel' }).click();
    assert.equal(await page.getByRole('dialog').count(), 0);
  },

  async 'the continuous backup is shown, and its error stays text'(browser) {
    const page = await open(browser);
    await view(page, '#cluster');
    const card = page.getByRole('region', { name: 'Continuous backup' });
    const { header } = await put('/shipped', '');
    await card.getByText(new RegExp(` to ${Number(header.revision).toLocaleString('en')}$`)).waitFor();
    const error = '<Error><Code>AccessDenied</Code></Error>';
    await page.route('**/dashboard/members*', async (route) => {
      const json = await (await route.fetch()).json();
      for (const { report } of json.members) {
        if (report) Object.assign(report.continuous_backup, { error, error_time: json.time, error_cause: 'denied' });
      }
      json.findings = [{ id: 'backup', severity: 'warning', summary: error, advice: `\`${error}\`` }];
      await route.fulfill({ json });
    });
    await page.locator('.findings code').getByText(error).waitFor();
    await card.getByText(error).waitFor();
    await checkAccess(page, 'a failing backup');
    await page.unrouteAll({ behavior: 'wait' });
  },

  async 'a key is found among many'(browser) {
    const page = await open(browser);
    const since = Date.now();
    await view(page, `#keys/${encodeURIComponent('/registry/pods/shop/')}`);
    await page.getByRole('link', { name: 'pod-0000099' }).waitFor();
    console.log(`  first rows of ${keys} after ${Date.now() - since} ms`);
    const wanted = pod(Number(keys) - 3);
    await page.getByRole('searchbox').fill(wanted.slice(0, -1));
    await page.getByRole('link', { name: wanted.split('/').pop() }).click();
    await page.getByRole('heading', { name: wanted }).waitFor();
    await page.goBack();
    await page.getByRole('link', { name: 'all keys' }).click();
    await page.getByRole('link', { name: '/registry/' }).waitFor();
    await page.getByText(Number(keys).toLocaleString('en')).first().waitFor();
  },

  async 'a conflict is noticed while editing'(browser) {
    const page = await open(browser);
    await view(page, '#key/%2Fconfig%2Fshop.json');
    await page.getByRole('button', { name: 'Edit' }).click();
    await page.getByLabel('Value').fill('{"currency":"CHF"}');
    await put('/config/shop.json', '{"currency":"USD"}');
    await page.getByText(/^Changed just now/).waitFor();
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText('Somebody else changed this key while you were editing').waitFor();
    await page.getByText('- {"currency":"USD"}').waitFor();
    await checkAccess(page, 'a conflict');
    await shot(page, 'conflict');
    await page.getByRole('button', { name: 'Overwrite the other change' }).click();
    await page.getByText('Saved.').waitFor();
    const { kvs } = await api('kv/range', { key: base64('/config/shop.json') });
    assert.equal(Buffer.from(kvs[0].value, 'base64').toString(), '{"currency":"CHF"}');
  },

  async 'a change behind the editor or a dialog is not lost'(browser) {
    await put('/raced', 'first');
    const page = await open(browser);
    await view(page, '#key/%2Fraced');
    await page.getByRole('button', { name: 'Edit' }).click();
    await put('/raced', 'second');
    await page.getByText(/^Changed just now/).waitFor();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await page.getByText('second').waitFor();
    await page.getByRole('button', { name: 'Delete' }).click();
    await put('/raced', 'third');
    await page.getByText('third').waitFor();
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
    await page.getByText(/^Not deleted/).waitFor();

    await put('/raced', 'k8s:enc:aescbc:v1:key1:');
    await page.getByText(/^Read-only/).waitFor();
    assert.equal(await page.getByRole('button', { name: /Edit|Delete/ }).count(), 0);
  },

  async 'an edited text keeps its line breaks'(browser) {
    await put('/config/lines.txt', '\ufeffa\r\nb\r\n');
    const page = await open(browser);
    await view(page, '#key/%2Fconfig%2Flines.txt');
    await page.getByRole('button', { name: 'Edit' }).click();
    await page.getByLabel('Value').press('Control+End');
    await page.getByLabel('Value').pressSequentially('c');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText('Saved.').waitFor();
    const { kvs } = await api('kv/range', { key: base64('/config/lines.txt') });
    assert.equal(Buffer.from(kvs[0].value, 'base64').toString(), '\ufeffa\r\nb\r\nc');
  },

  async 'changes arrive and stay readable'(browser) {
    const page = await open(browser);
    await view(page, '#key/%2Fconfig%2Fdatabase%2Furl');
    await page.getByText('postgres://db-2.example/shop').waitFor();
    await page.getByRole('link', { name: 'url', exact: true }).waitFor();
    // This change comes after the list was read, and before the watch exists.
    await put('/config/database/user', 'shop');
    await page.getByText('Follow changes').click();
    await put('/config/database/url', 'postgres://db-3.example/shop');
    await page.getByText('postgres://db-3.example/shop').waitFor();
    await page.getByRole('log').getByRole('link', { name: '/config/database/user' }).waitFor();
    await page.getByRole('log').getByRole('link', { name: '/config/database/url' }).waitFor();
    await page.getByRole('button', { name: 'History' }).click();
    await page.getByText('- postgres://db-1.example/shop').waitFor();
    await page.getByText(/^Created at revision/).waitFor();
    await checkAccess(page, 'keys');
    await shot(page, 'keys');
  },

  async 'HTML in keys and values has no effect'(browser) {
    const attack = '<img src=x onerror=alert(1)><script>alert(2)</script>';
    await put(`<b>/${attack}`, attack);
    await put(`<b>/${attack}`, `{"a":"${attack}"}`);
    const page = await open(browser);
    await view(page, `#key/${encodeURIComponent(`<b>/${attack}`)}`);
    await page.getByRole('heading', { name: attack }).waitFor();
    await page.getByRole('button', { name: 'History' }).click();
    await page.getByText(/^Created at revision/).waitFor();
    await view(page, '#keys/%3Cb%3E%2F');
    await page.getByRole('link', { name: '<img src=x onerror=alert(1)><' }).waitFor();
    assert.equal(await page.locator('main img, main script, main b').count(), 0);
    const text = await page.evaluate(() => {
      try {
        document.body.innerHTML = '<p>';
        return 'accepted';
      } catch (error) {
        return error.name;
      }
    });
    assert.equal(text, 'TypeError', 'the browser itself refuses to make HTML of text');
    // The browser reports what it has refused.
    faults.splice(0, faults.length, ...faults.filter((fault) => !fault.includes('TrustedHTML')));
  },

  async 'leases count down'(browser) {
    await api('lease/grant', { ID: '4660', TTL: '1000' });
    await api('kv/put', { key: base64('/leased'), value: '', lease: '4660' });
    const page = await open(browser);
    await view(page, '#leases');
    await page.getByRole('link', { name: '/leased' }).waitFor();
    const left = page.getByRole('row', { name: '1234' }).getByRole('cell').first();
    const before = await left.textContent();
    await page.waitForFunction((text) => ![...document.querySelectorAll('td')].some((cell) => cell.textContent === text), before);
    await checkAccess(page, 'leases');
  },

  async 'usage leads from a prefix to its keys'(browser) {
    await api('kv/put', { key: base64('/<b>filled/deep/key'), value: base64('x'.repeat(5000)) });
    const page = await open(browser);
    await view(page, '#usage');
    await page.getByRole('link', { name: '/<b>filled/', exact: true }).click();
    await page.getByRole('row', { name: /^\/<b>filled\/deep\/ 1 4\.9/ }).waitFor();
    await page.getByRole('row', { name: /^127\.0\.0\.1 \/<b>filled\/deep\/ 1 1 / }).waitFor();
    await checkAccess(page, 'usage');
  },

  async 'a phone in the dark shows everything'(browser) {
    const page = await open(browser, { viewport: { width: 390, height: 800 }, colorScheme: 'dark', hasTouch: true });
    for (const hash of ['#latency', '#cluster', '#key/%2Fconfig%2Fshop.json', '#leases', '#usage', '#users']) {
      await view(page, hash);
      await page.waitForLoadState('networkidle').catch(() => {});
      const width = await page.evaluate(() => document.documentElement.scrollWidth);
      assert.ok(width <= 390, `${hash} is ${width} pixels wide`);
      await checkAccess(page, `${hash} on a phone`);
    }
  },

  async 'everything can be reached by keyboard'(browser) {
    const page = await open(browser);
    await view(page, '#cluster');
    await page.keyboard.press('Tab');
    assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Skip to the content');
    await page.keyboard.press('Enter');
    assert.deepEqual(await page.evaluate(() => [location.hash, document.activeElement.id]), ['#cluster', 'main']);
    await page.getByRole('link', { name: 'Keys' }).focus();
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: '/config/' }).focus();
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'shop.json' }).focus();
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.activeElement.textContent === '/config/shop.json');
  },

  async 'charts show what happened before'(browser) {
    const page = await open(browser);
    await view(page, '#latency');
    await page.locator('.findings').waitFor();
    for (const line of ['p99', 'requests', 'bytes']) assert.match(await page.locator(`.chart.big .${line}`).getAttribute('d'), /^M[\d .hLM-]+$/);
    const busiest = page.locator('.card', { hasText: 'Requests per second' }).locator('dd').last();
    assert.match(await busiest.textContent(), /[1-9]/);
    await shot(page, 'latency');
  },

  async 'who has no rights is refused'(browser) {
    await api('auth/user/add', { name: 'root', password: 'secret' });
    await api('auth/role/add', { name: 'root' });
    await api('auth/user/grant', { user: 'root', role: 'root' });
    await api('auth/user/add', { name: 'reader', password: 'r' });
    await api('auth/role/add', { name: 'config-reader' });
    const perm = { permType: 'READ', key: base64('/config/'), range_end: base64('/config0') };
    await api('auth/role/grant', { name: 'config-reader', perm });
    await api('auth/user/grant', { user: 'reader', role: 'config-reader' });
    await api('auth/enable');
    provoked.push(400, 401, 403);
    const page = await open(browser);
    const logIn = async (name, password) => {
      await page.getByLabel('User').fill(name);
      await page.getByLabel('Password').fill(password);
      await page.getByRole('dialog').getByRole('button', { name: 'Log in' }).click();
    };
    try {
      await view(page, '#keys');
      await page.getByText('This cluster wants to know who you are.').waitFor();
      await checkAccess(page, 'the login');
      await logIn('reader', 'wrong');
      await page.getByText('Name or password is wrong.').waitFor();
      await logIn('reader', 'r');
      await page.getByText('You may read these keys:').waitFor();
      await page.getByRole('link', { name: '/config/*' }).click();
      await page.getByRole('link', { name: 'shop.json' }).click();
      await page.getByText('CHF').first().waitFor();
      assert.equal(await page.getByRole('button', { name: 'Edit' }).count(), 0, 'a reader cannot edit');
      await view(page, '#key/%2Fregistry%2Fsecret');
      await page.getByText('etcdserver: permission denied').first().waitFor();
      await page.getByRole('button', { name: 'Log out reader' }).click();
      await logIn('root', 'secret');
      await view(page, '#users');
      await page.getByText('read /config/*').waitFor();
      await checkAccess(page, 'users');
    } finally {
      const { token } = await api('auth/authenticate', { name: 'root', password: 'secret' });
      await api('auth/disable', {}, { token });
    }
  },
};

await fill();
await run(tests);
