// Says which letters an operation or an entry of the audit log is about.

/** @import { Desk } from './components.js' */
/** @import { LetterFilter } from '../../../web/dead-letters/filter.ts' */

/**
 * Returns a label for each part of a selection. `queues` are those of the letters. Conditions are recorded without their values.
 * @param {Pick<Desk, 'text' | 'formats'>} page
 * @param {{ filter?: LetterFilter | null | undefined, queues?: readonly string[] | undefined, cause?: string | undefined }} recorded
 */
export function selectionInWords({ text: texts, formats }, { filter, queues = [], cause }) {
  const { text, count } = texts;
  const { state, queue, queue_patterns: patterns = [], kind, kinds = [], where = [], ...of } = filter ?? {};
  const places = [...new Set([...queues, queue ?? [], of.queues ?? [], patterns].flat())];
  const names = [kind ?? [], kinds].flat();
  const fields = where.map((condition) => condition.replace(/ …$/, ''));
  return [
    places.length > 0 && count('recorded.queues', places.length, { names: places.join(', ') }),
    names.length > 0 && text('filter.of-kind', { kind: names.join(', ') }),
    of.source && texts.source(of.source),
    state === 'retrying' && text('filter.retrying'),
    state === 'dead_or_retrying' && text('filter.dead-or-retrying'),
    of.cause_key && (cause ? text('filter.cause', { cause }) : text('recorded.cause')),
    fields.length > 0 && count('recorded.conditions', fields.length, { fields: fields.join(', ') }),
    of.q && text('recorded.search'),
    of.title && text('filter.named', { title: of.title }),
    of.fate && text(`send.${of.fate}`),
    of.reason && text(`reason.${of.reason}`),
    of.died_from && text('filter.from', { time: formats.dateTime(of.died_from) }),
    of.died_before && text('filter.before', { time: formats.dateTime(of.died_before) }),
  ].flatMap((label) => label || []);
}
