// Keys and values as byte strings: strings in which each character is one byte, 0 to 255.
//
// They compare in the order of the key space, `btoa` takes them, and they are valid keys of a Map. A normal string is made of them only to
// be shown.

// A byte order mark belongs to the text. Otherwise it would be lost when the text is edited.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

/** The byte string in a field of the JSON gateway, which leaves out empty ones. */
export const fromBase64 = (text) => atob(text ?? '');
export const toBase64 = (bytes) => btoa(bytes);

/** The UTF-8 bytes of a normal string. */
export function fromText(text) {
  return fromArray(encoder.encode(text));
}

export function toArray(bytes) {
  return Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
}

export function fromArray(array) {
  let bytes = '';
  // In pieces, because a call has a limit of arguments.
  for (let at = 0; at < array.length; at += 0x8000) {
    bytes += String.fromCharCode(...array.subarray(at, at + 0x8000));
  }
  return bytes;
}

/** The text that the bytes are, or `null` if they are none: invalid UTF-8, or control characters. */
export function toText(bytes) {
  try {
    const text = decoder.decode(toArray(bytes));
    // eslint-disable-next-line no-control-regex -- they are what tells binary data from text
    return /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** The line break of a text, or `null` if it has different ones: an editor in a page returns all of them as `\n`. */
export function lineBreakOf(text) {
  const found = new Set(text.match(/\r\n?|\n/g));
  return found.size > 1 ? null : ([...found][0] ?? '\n');
}

/** A key as it is shown. Bytes that are no text are written as \x00. */
export function showKey(bytes) {
  const text = toText(bytes);
  if (text !== null && !/[\t\n\r\\]/.test(text)) return text;
  return bytes.replace(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

/** The opposite of `showKey`, for keys that people type. */
export function readKey(text) {
  const parts = text.split(/(\\x[0-9a-f]{2})/i);
  const read = (part, at) => (at % 2 ? String.fromCharCode(parseInt(part.slice(2), 16)) : fromText(part));
  return parts.map(read).join('');
}

/** The end of the range of all keys with this prefix. */
export function prefixEnd(prefix) {
  const last = prefix.search(/[^\xff]\xff*$/);
  if (last < 0) return '\0';
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

/** The fields of a range request for all keys with this prefix, beginning at `from`. */
export function prefixRange(prefix, from = prefix) {
  // The range of all keys begins with the lowest possible key.
  return { key: toBase64(from || '\0'), range_end: toBase64(prefixEnd(prefix)) };
}
