// Renders a report as Slack Block Kit. Slack allows 50 blocks, 150 characters per header, and 3,000 characters per section.
import { type Item, type Report, shorten } from './report.ts';

const escape = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** Defangs URLs and mentions. Slack does not parse plain text, but some clients and bridges do. */
const defuse = (text: string): string => escape(text).replaceAll('://', '[:]//').replaceAll('@', '\uff20');

/** Collapses untrusted text to one line, and replaces the dots in host names with a lookalike so that they don't become links. */
const quote = (text: string): string =>
  text
    .replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu, ' ')
    .replace(/(?<=\S)[.\u3002\uff0e\uff61](?=\p{L})/gu, '\u2024');

const plain = (text: string, longest = 3_000) => ({
  type: 'plain_text',
  text: shorten(defuse(text), longest),
  emoji: false,
});

/** Links to the pages of as many queues as fit into a section. A name cannot leave its link, because `defuse` escapes the brackets. */
function queueLinksOf({ queuePages }: Item): object[] {
  let text = '';
  for (const { queue, url } of queuePages) {
    const link = `<${escape(url)}|Queue ${defuse(quote(shorten(queue, 60)))}>   `;
    if (text.length + link.length <= 3_000) text += link;
  }
  return text === '' ? [] : [{ type: 'section', text: { type: 'mrkdwn', text: text.trimEnd(), verbatim: true } }];
}

/** Builds a block with markup for our link and command. A backtick in the name of a queue would end the code span, and could add markup. */
function actionsOf({ url, command }: Pick<Item, 'url' | 'command'>): object[] {
  const link = url ? `<${escape(url)}|Open the desk>` : '';
  const code = command && !command.includes('`') ? `\`${escape(command)}\`` : '';
  const parts = [link, link.length + code.length < 2_990 && code].filter(Boolean);
  return parts.length === 0
    ? []
    : [{ type: 'section', text: { type: 'mrkdwn', text: parts.join('   '), verbatim: true } }];
}

export function slackMessageOf({ title, items, more, url }: Report): object {
  const section = (lines: readonly string[]) =>
    lines.length === 0 ? [] : [{ type: 'section', text: plain(lines.join('\n')) }];
  const fitsHeader = defuse(title).length <= 150;
  const blocks = items.flatMap((item) => [
    ...section([
      ...(item.summary === title ? [] : [item.summary]),
      ...item.facts.map(({ label, text, isForeign }) => `${label}: ${isForeign ? quote(text) : text}`),
    ]),
    ...queueLinksOf(item),
    ...actionsOf(item),
  ]);
  return {
    // Slack parses this text and shows it in push notifications, so it must not include message content.
    text: defuse(title),
    blocks: [
      { type: fitsHeader ? 'header' : 'section', text: plain(title) },
      ...blocks,
      ...section(more > 0 && items.length > 0 ? [`and ${more.toLocaleString('en-US')} more`] : []),
      ...(more > 0 || items.length === 0 ? actionsOf({ url, command: null }) : []),
    ],
    unfurl_links: false,
    unfurl_media: false,
  };
}
