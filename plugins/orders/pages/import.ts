import { BLOCK, pageOf, type Pages } from '../../../apis/pages/markup.ts';
import { importTexts } from './browser/text/import-texts.js';
import { FILES, FOLDERS } from './files.ts';

/** The file import page, served by order sources. */
export const IMPORT_PAGES: Pages = {
  html: {
    '/import': pageOf({
      name: 'import',
      texts: importTexts,
      styles: [`${FILES}styles/import.css`],
      scripts: [`${FILES}import/main.js`],
      links: { '/docs': 'nav.api' },
      tools: '',
      main: BLOCK,
    }),
  },
  folders: FOLDERS,
};
