// Adapts the pages' words to a project that has no attached tables, no sources, no broker, or only the dead letters of other programs.

/** @typedef {'broker' | 'jobs' | 'letters' | 'sources' | 'tables'} Feature */
/** @import { Texts } from './texts.js' */

/** The features that the project does not have. The server lists them in the page's markup. */
export const LACKING = /** @type {readonly Feature[]} */ (
  ('document' in globalThis && document.body.dataset.lacks?.split(' ')) || []
);

export const has = (/** @type {Feature} */ feature) => !LACKING.includes(feature);

/** The texts that replace the usual ones if a feature is lacking. @type {Record<Feature, Texts>} */
export const WITHOUT = {
  jobs: {
    'message.source': ['Dead-letter queue', 'Fila de mensagens mortas'],
    'dry-run.sources': ['By dead-letter queue', 'Por fila de mensagens mortas'],
    'message.every-kind': ['All messages', 'Todas as mensagens'],
    'jobs.state.stored': ['Sent back', 'Reenviadas'],
    'balance.stored': ['Sent back', 'Reenviadas'],
    'message.state.stored': ['Sent back, and not seen again', 'Reenviada, e não vista de novo'],
    'letters.unknown': [
      'There is no dead letter with this ID. It may have been sent back, or be waiting for a retry.',
      'Não há mensagem morta com este ID. Ela pode ter sido reenviada ou estar aguardando nova tentativa.',
    ],
  },
  letters: {},
  tables: {
    'overview.title': ['Kinds', 'Tipos'],
    'overview.filter': ['Filter by kind', 'Filtrar por tipo'],
    'overview.none': ['No kind has this name.', 'Nenhum tipo tem este nome.'],
  },
  sources: {
    'flow.note': ['From the senders to the destination', 'Dos remetentes ao destino'],
    'flow.sources.more': ['and {n} more {sender|senders}', 'e mais {n} {remetente|remetentes}'],
    'flow.picture': ['Diagram of the path of a message', 'Diagrama do caminho de uma mensagem'],
    'message.source': ['Sender', 'Remetente'],
    'dry-run.sources': ['By sender', 'Por remetente'],
    'balance.rows': ['{n} received', '{n} {recebida|recebidas}'],
    'balance.rows.unknown': ['total unknown', 'total desconhecido'],
    'balance.unchecked': ['Not checked', 'Não conferido'],
    'balance.unknown': ['Also {n} unreadable dead {letter|letters}.', 'E mais {n} {ilegível|ilegíveis}.'],
    'problem.unbalanced': ['The totals of {name} do not add up.', 'Os totais de {name} não conferem.'],
  },
  broker: {
    'flow.title': ['Attempts', 'Tentativas'],
    'balance.title': ['Totals', 'Totais'],
    'balance.balanced': ['Correct', 'Confere'],
    'balance.announce.off': ['The totals do not add up.', 'Os totais não conferem.'],
    'received.remedy': [
      'Jobs were deleted from your database by hand. The command status says how to correct the totals.',
      'Tarefas foram apagadas do banco de dados à mão. O comando status explica como corrigir os totais.',
    ],
    'redrive.lead': ['Redriven jobs start over at attempt 1.', 'Tarefas reenviadas recomeçam na tentativa 1.'],
    'letters.unknown': [
      'There is no dead letter with this ID. The job may have succeeded, or may not have finished yet.',
      'Não há tarefa morta com este ID. A tarefa pode ter sido concluída ou ainda não ter terminado.',
    ],
  },
};

/**
 * Without a broker and without the letters of other programs, a message is a job, and one that is stored has succeeded. Texts that use these words in another sense, such as
 * "error message" and "is stored twice", keep them.
 * @type {Record<0 | 1, [RegExp, string][]>}
 */
const JOB_WORDS = {
  0: [
    [/(?<!error )\bmessage(?!s? broker)/gi, 'job'],
    [/(?<!(?:is|not|already) )\bstored\b/gi, 'succeeded'],
    [/\b(?:the )?destination(?: database)?/gi, 'your database'],
    [/\bweb process/gi, 'dashboard'],
  ],
  1: [
    [/(?<!broker de )\bmensagens/gi, 'tarefas'],
    [/\bmensagem(?! de erro)/gi, 'tarefa'],
    [/(?<!está )\bgravada/gi, 'concluída'],
    [/\b(?:banco de dados de )?destino(?! conhecido)/gi, 'banco de dados'],
    [/\bprocesso web/gi, 'painel'],
  ],
};

/**
 * Returns a text as this project words it. It changes templates only, so the values that are filled in later stay as they are.
 * @param {string} key @param {string} usual @param {0 | 1} language @param {readonly Feature[]} lacking
 */
export function reword(key, usual, language, lacking) {
  const own = lacking.map((feature) => WITHOUT[feature][key]?.[language]).find(Boolean) ?? usual;
  if (!lacking.includes('broker') || !lacking.includes('letters')) return own;
  const capitalized = (/** @type {string} */ word) => word.charAt(0).toUpperCase() + word.slice(1);
  return JOB_WORDS[language].reduce(
    (said, [pattern, word]) => said.replace(pattern, (found) => (/^[A-Z]/.test(found) ? capitalized(word) : word)),
    own,
  );
}
