/** In-memory fallback for values that could not be saved to local storage. @type {Map<string, string>} */
const unkept = new Map();

/** Prefixes a key with the base path, because the host application and other desks on this origin share the local storage. @param {string} name */
export const storageKey = (name) => location.pathname.replace(/[^/]*$/, '').slice(1) + name;

/** Reads a value from local storage, which may be disabled. @param {string} name */
export function recall(name) {
  try {
    return unkept.get(name) ?? localStorage.getItem(storageKey(name)) ?? undefined;
  } catch {
    return unkept.get(name);
  }
}

/** @param {string} name @param {string} value */
export function remember(name, value) {
  try {
    localStorage.setItem(storageKey(name), value);
    unkept.delete(name);
  } catch {
    unkept.set(name, value);
  }
}
