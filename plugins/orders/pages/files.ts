import { fileURLToPath } from 'node:url';

/** The URL prefix for the scripts and styles in `browser/`. */
export const FILES = '/plugins/orders/';

export const FOLDERS = { [FILES]: fileURLToPath(new URL('browser', import.meta.url)) };
