// Builds elements. Text from outside only ever becomes text nodes and attributes, so HTML in it has no effect.

const SVG = 'http://www.w3.org/2000/svg';

/** Adds children: nodes and texts, also in lists. What a condition has left out is ignored. */
export function append(element, ...children) {
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, value);
  }
  return append(element, children);
}

/** An HTML element. Attributes that begin with `on` are listeners. */
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);

/** An SVG element. */
export const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

export const button = (label, onclick, attributes) => h('button', { type: 'button', onclick, ...attributes }, label);

/** A labelled input. */
export function field(label, attributes, ...options) {
  const tag = options.length ? 'select' : attributes?.rows ? 'textarea' : 'input';
  const input = h(tag, { autocomplete: 'off', spellcheck: 'false', ...attributes }, ...options);
  return h('label', { class: 'field' }, h('span', {}, label), input);
}

/** Parts of a view that follow changing data. They are only touched if they change, so that focus and selection stay. */
export class Live {
  #updates = [];

  /** A text that follows `compute`. */
  text(compute) {
    const node = document.createTextNode('');
    this.#add(() => {
      const text = String(compute());
      if (node.data !== text) node.data = text;
    });
    return node;
  }

  /** Content that is built again when the value of `key` changes. `build` gets its own `Live` for what changes inside. */
  part(key, build, tag = 'div') {
    const place = h(tag, { class: 'part' });
    let last;
    let inside;
    this.#add(() => {
      const now = JSON.stringify(key());
      if (now === last) return inside.update();
      last = now;
      inside = new Live();
      const focused = place.contains(document.activeElement) && document.activeElement.getAttribute('aria-label');
      place.replaceChildren();
      append(place, build(inside));
      // The element with the same name is the same for people.
      if (focused) [...place.querySelectorAll('[aria-label]')].find((one) => one.ariaLabel === focused)?.focus();
    });
    return place;
  }

  /** Resolves once the condition holds; never if the view is left before. */
  until(condition) {
    return new Promise((resolve) => this.#add(() => condition() && resolve()));
  }

  #add(update) {
    update();
    this.#updates.push(update);
  }

  update() {
    for (const update of this.#updates) update();
  }
}

/** Shows a dialog, and returns the values of its fields by name; `null` if it was canceled. */
export function ask({ title, text, fields = [], action, danger = false, wide = false }) {
  return new Promise((resolve) => {
    const values = () => Object.fromEntries([...form.elements].filter((one) => one.name).map((one) => [one.name, one.value]));
    const close = (result) => {
      dialog.close();
      dialog.remove();
      resolve(result);
    };
    const submit = (event) => {
      event.preventDefault();
      close(values());
    };
    const form = h(
      'form',
      { onsubmit: submit },
      h('h2', { id: 'dialog-title' }, title),
      text && h('p', {}, text),
      fields,
      h(
        'div',
        { class: 'actions' },
        button('Cancel', () => close(null)),
        h('button', { type: 'submit', class: danger ? 'danger' : 'primary' }, action),
      ),
    );
    const cancel = (event) => {
      event.preventDefault();
      close(null);
    };
    const dialog = h('dialog', { 'aria-labelledby': 'dialog-title', class: wide ? 'wide' : null, oncancel: cancel }, form);
    document.body.append(dialog);
    dialog.showModal();
  });
}
