import { fileURLToPath } from 'node:url';

/** The path at which the scripts and styles in `browser/` are served. */
export const FILES = '/plugins/orders/';

export const FOLDERS = { [FILES]: fileURLToPath(new URL('browser', import.meta.url)) };
