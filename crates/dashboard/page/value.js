// One key: its value in several forms, changes as they come, editing and history.

import { call, watch, writeIfUnchanged } from './api.js';
import { fromBase64, fromText, lineBreakOf, showKey, toBase64, toText } from './bytes.js';
import { append, ask, button, field, h } from './dom.js';
import { difference, hunks } from './difference.js';
import { counted, size } from './units.js';
import { forms, isKubernetes } from './values.js';

/** Earlier values that are loaded at a time. */
const EARLIER = 10;

/** Shows the key in `place`, and keeps it up to date until `signal` ends it. */
export async function showValue({ place, key, may, signal, attempt }) {
  const range = { key: toBase64(key) };
  const { header, kvs = [] } = await call('kv/range', range, signal);
  const view = new ValueView({ place, key, may, attempt });
  view.show(kvs[0] ?? null);
  const following = async () => {
    for await (const events of watch(range, signal, Number(header.revision) + 1)) {
      const { type, kv } = events.at(-1);
      view.changed(type === 'DELETE' ? null : kv);
    }
  };
  // The view is complete without the changes.
  following().catch((error) => signal.aborted || attempt(() => Promise.reject(error)));
}

const showChanges = (before, after) => {
  const line = (line) => (line ? h('span', { class: { '+': 'added', '-': 'removed' }[line.sign] }, `${line.sign} ${line.text}\n`) : '…\n');
  return h('pre', { tabindex: 0, class: 'difference' }, hunks(difference(before, after)).map(line));
};
/** Whether a value stays the same if it is edited without a change. */
const isEditable = (value) => {
  const text = toText(value);
  return text !== null && lineBreakOf(text) !== null;
};
const best = (kv) => (kv ? forms(fromBase64(kv.value))[0].text : '');

class ValueView {
  /** The chosen form of the value, kept while the key changes. */
  form = null;
  /** The editor, while it is open. */
  editor = null;

  constructor({ place, key, may, attempt }) {
    Object.assign(this, { place, key, may, attempt });
    this.writable = may.mayWrite(key);
  }

  /** Replaces the content. `kv` is `null` if the key does not exist. */
  show(kv, note = '') {
    this.kv = kv;
    this.editor = null;
    const heading = h('h2', { tabindex: -1 }, showKey(this.key));
    const status = h('p', { class: 'hint', role: 'status' }, note);
    const content = kv ? this.#existing(kv) : [h('p', {}, 'This key does not exist.')];
    this.place.replaceChildren(h('section', { class: 'card value' }, heading, status, content));
  }

  /** The key was changed by somebody. An open editor stays: saving it will find the conflict. */
  changed(kv) {
    if (kv?.mod_revision === this.kv?.mod_revision) return;
    const note = kv ? `Changed just now, at revision ${kv.mod_revision}.` : 'Deleted just now.';
    this.kv = kv;
    if (this.editor) this.editor.textContent = note;
    else this.show(kv, note);
  }

  #existing(kv) {
    const value = fromBase64(kv.value);
    const found = forms(value);
    const text = h('pre', { tabindex: 0 });
    const choices = h('div', { class: 'forms', role: 'group', 'aria-label': 'Form of the value' });
    const choose = (form) => {
      text.textContent = form.text;
      for (const one of choices.children) one.setAttribute('aria-pressed', one.textContent === form.name);
    };
    choices.append(
      ...found.map((form) =>
        button(form.name, () => {
          this.form = form.name;
          choose(form);
        }),
      ),
    );
    choose(found.find(({ name }) => name === this.form) ?? found[0]);
    const lease = kv.lease && kv.lease !== '0' ? `, lease ${BigInt(kv.lease).toString(16)}` : '';
    const facts = `${size(value.length)}, version ${kv.version}, revision ${kv.mod_revision}, created at ${kv.create_revision}${lease}`;
    const isObject = isKubernetes(this.key, value);
    const writable = this.writable && !isObject;
    const earlier = h('div', { class: 'history' });
    return [
      h('p', { class: 'hint' }, facts),
      choices,
      text,
      h(
        'div',
        { class: 'actions' },
        writable && isEditable(value) && button('Edit', () => this.edit()),
        button('History', (event) => {
          event.target.remove();
          this.attempt(() => this.#history(earlier, kv));
        }),
        writable && button('Delete', () => this.#delete(kv), { class: 'danger' }),
        isObject && h('span', { class: 'hint' }, 'Read-only: change Kubernetes objects with kubectl.'),
      ),
      earlier,
    ];
  }

  /** Edits the value. It is only written if nobody has changed the key in the meantime. */
  edit() {
    let base = this.kv;
    const text = toText(fromBase64(base.value));
    const input = field('Value', { rows: Math.min(Math.max(text.split('\n').length + 1, 6), 24) });
    const area = input.querySelector('textarea');
    area.value = text;
    const lineBreak = lineBreakOf(text);
    const edited = () => area.value.replaceAll('\n', lineBreak);
    const note = h('p', { role: 'status' });
    const conflict = h('div', {});
    const save = h('button', { type: 'submit', class: 'primary' }, 'Save');
    const submit = async (event) => {
      event.preventDefault();
      const value = toBase64(fromText(edited()));
      const put = { key: toBase64(this.key), value, ...(base && { ignore_lease: true }) };
      await this.attempt(async () => {
        const known = this.kv;
        const answer = await writeIfUnchanged(this.key, Number(base?.mod_revision ?? 0), { request_put: put });
        if (answer.written) {
          const { kvs = [] } = await call('kv/range', { key: put.key });
          return this.show(kvs[0] ?? null, 'Saved.');
        }
        // The next attempt replaces what is shown now.
        base = answer.current;
        // Meanwhile, the watch may have brought something newer.
        if (this.kv === known) this.kv = base;
        note.textContent = '';
        conflict.replaceChildren(
          h(
            'div',
            { class: 'verdict warning', role: 'alert' },
            h('p', {}, base ? `Somebody else changed this key while you were editing, at revision ${base.mod_revision}.` : 'Somebody else deleted this key while you were editing.'),
            h('p', {}, 'This is what saving your text would change:'),
          ),
          showChanges(base ? toText(fromBase64(base.value)) ?? best(base) : '', edited()),
        );
        save.textContent = 'Overwrite the other change';
        save.className = 'danger';
      });
    };
    this.editor = note;
    const form = h(
      'form',
      { onsubmit: submit },
      note,
      conflict,
      input,
      h('div', { class: 'actions' }, button('Cancel', () => this.show(this.kv)), save),
    );
    this.place.replaceChildren(h('section', { class: 'card value' }, h('h2', { tabindex: -1 }, showKey(this.key)), form));
    area.focus();
  }

  /** Deletes the key only if it still is what the user has `seen`. It may change behind the dialog. */
  async #delete(seen) {
    const question = { title: `Delete ${showKey(this.key)}?`, text: 'Its earlier values stay readable until the next compaction.', action: 'Delete', danger: true };
    if (!(await ask(question))) return;
    await this.attempt(async () => {
      const answer = await writeIfUnchanged(this.key, Number(seen.mod_revision), { request_delete_range: { key: toBase64(this.key) } });
      if (answer.written) this.show(null, 'Deleted.');
      else this.show(answer.current, 'Not deleted: somebody else changed this key just now.');
    });
  }

  /** Adds earlier values to `place`, newest first, each with what the next one changed. */
  async #history(place, newest) {
    let after = newest;
    for (let left = EARLIER; left > 0; left -= 1) {
      if (after.version === '1') return append(place, h('p', {}, `Created at revision ${after.mod_revision}.`));
      let before;
      try {
        const { kvs } = await call('kv/range', { key: toBase64(this.key), revision: String(Number(after.mod_revision) - 1) });
        [before] = kvs;
      } catch (error) {
        if (!/compacted/.test(error.message)) throw error;
        return append(place, h('p', {}, 'Older values were removed by a compaction.'));
      }
      append(place, h('h3', {}, `Change at revision ${after.mod_revision}`), showChanges(best(before), best(after)));
      after = before;
    }
    const more = button('Show older changes', () => {
      more.remove();
      this.attempt(() => this.#history(place, after));
    });
    return append(place, h('p', {}, counted(Number(after.version) - 1, 'older change')), more);
  }
}
