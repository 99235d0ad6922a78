import { html, nothing } from 'lit-html';
import { kindLink } from './hash-link.js';
import { foreignText } from './html.js';

/** @import { Problem } from '../../../web/status/schema.ts' */
/** @typedef {import('./page.js').Page<typeof import('../text/texts.js').texts & typeof import('../text/problem-texts.js').problemTexts>} ProblemPage */

/** Renders a localized description of a problem. @param {Pick<ProblemPage, 'text' | 'formats'>} page @param {Problem} problem @param {string} now @param {string} [kind] */
export function problemNote({ text: { count, known }, formats }, problem, now, kind) {
  const { code, name = '', detail = '', since, section } = problem;
  const n = problem.count ?? 0;
  const age = formats
    .duration(since ? Math.max(1000, Date.parse(now) - Date.parse(since)) : n * 1000)
    .replace(/\.$/, '');
  const template = known(`problem.${code}`, '');
  // A problem that has no translation is shown in the server's words.
  const said = foreignText(template ? count(`problem.${code}`, n, { name, detail, age }) : problem.text);
  const addsDetail = detail && template && !template.includes('{detail}');
  const reason = addsDetail ? html`<span lang="en">${foreignText(detail)}</span>` : nothing;
  const place = section === 'lanes' ? kindLink({ name: kind }) : 'desk';
  return html`<p>${section ? html`<a href="${place}#${section}">${said}</a>` : said} ${reason}</p>`;
}
