// Shows a value as text, JSON, YAML or bytes, and reads the objects of Kubernetes.

import { toText } from './bytes.js';
import { readObject } from './kubernetes.js';

/** The forms in which a value can be shown, best first: `{ name, text }`. */
export function forms(value) {
  const found = [];
  const object = readObject(value);
  if (object) found.push({ name: 'Kubernetes', text: yaml(object) });
  const text = toText(value);
  const json = text === null ? undefined : parse(text);
  if (json !== undefined) {
    found.push({ name: 'JSON', text: JSON.stringify(json, null, 2) }, { name: 'YAML', text: yaml(json) });
  }
  if (text !== null) found.push({ name: 'Text', text });
  found.push({ name: 'Bytes', text: hex(value) });
  return found;
}

/** Whether an apiserver has written this: as protobuf, encrypted, or as the JSON of a custom resource. */
export const isKubernetes = (key, value) =>
  value.startsWith('k8s\0') || value.startsWith('k8s:enc:') || (key.startsWith('/registry/') && /^\{"(apiVersion|kind)":/.test(value) && value.includes('"metadata":'));

/** Numbers that JavaScript may change: those with more than 15 digits or a large exponent. */
const INEXACT = /(\d\.?){16}|e[+-]?\d{3}/i;

/** Only objects and lists: a number or a word is better shown as it is, and so is what has inexact numbers. */
function parse(text) {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    const withoutStrings = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"/g, '');
    if (INEXACT.test(withoutStrings)) return undefined;
    // A byte order mark is no part of the data.
    return JSON.parse(text.replace(/^\ufeff/, ''));
  } catch {
    return undefined;
  }
}

/** JSON data as YAML. */
export function yaml(data, indent = '') {
  if (Array.isArray(data) && data.length) {
    return data.map((item) => `${indent}- ${yaml(item, `${indent}  `).trimStart()}`).join('\n');
  }
  if (data && typeof data === 'object' && Object.keys(data).length && !Array.isArray(data)) {
    const field = ([name, value]) => {
      const nested = value && typeof value === 'object' && Object.keys(value).length;
      const shown = yaml(value, nested ? `${indent}  ` : '');
      return `${indent}${word(name)}:${nested ? '\n' : ' '}${shown}`;
    };
    return Object.entries(data).map(field).join('\n');
  }
  return typeof data === 'string' ? word(data) : JSON.stringify(data);
}

/** A string without quotes if it cannot be taken for anything else. */
function word(text) {
  const plain = /^[A-Za-z_/.][\w/.@+-]*$/.test(text) && !/^(true|false|null|yes|no|on|off|y|n)$/i.test(text);
  return plain ? text : JSON.stringify(text);
}

/** Bytes as a table, like `xxd`. More than 16 KiB help nobody. */
export function hex(bytes) {
  const shown = bytes.slice(0, 16 << 10);
  const lines = [];
  for (let at = 0; at < shown.length; at += 16) {
    const line = shown.slice(at, at + 16);
    const numbers = [...line].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${numbers.padEnd(47)}  ${line.replace(/[^ -~]/g, '.')}`);
  }
  if (shown.length < bytes.length) lines.push(`… ${bytes.length - shown.length} more bytes`);
  return lines.join('\n');
}
