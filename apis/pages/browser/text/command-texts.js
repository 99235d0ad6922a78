/** UI strings for the operation forms, loaded on demand. @satisfies {import('./texts.js').Texts} */
export const commandTexts = {
  comment: ['Comment', 'Comentário'],
  'comment.hint': ['Saved in the history with your name.', 'Fica no histórico com o seu nome.'],

  'dry-run.title': ['Preview', 'Prévia'],
  'dry-run.loading': ['Counting…', 'Contando…'],
  'dry-run.failed': ['The preview failed: {why}', 'A prévia falhou: {why}'],
  'dry-run.sources': ['By source', 'Por origem'],
  'dry-run.kinds': ['By kind', 'Por tipo'],
  'dry-run.causes': ['By cause', 'Por causa'],
  'dry-run.targets': ['Sent to queue', 'Enviadas para a fila'],
  'dry-run.consumers': ['Consumers', 'Consumidores'],
  'dry-run.hazards': ['Before you redrive', 'Antes de reenviar'],
  'dry-run.refusals': ['Cannot be sent back, and will stay dead', 'Não podem ser devolvidas e continuarão mortas'],
  'dry-run.unchecked': [
    '{n} {message was|messages were} not checked. There are too many, or the broker is unavailable.',
    '{n} {mensagem não foi verificada|mensagens não foram verificadas}. São muitas, ou o broker está indisponível.',
  ],
  'dry-run.unknown-fates': [
    '{n} {letter of unknown fate is|letters of unknown fate are} left out, because the service may have processed {it|them}. To redrive such letters, select them in the list.',
    '{n} {mensagem de desfecho desconhecido fica|mensagens de desfecho desconhecido ficam} de fora, pois o serviço pode {tê-la|tê-las} processado. Para reenviar mensagens assim, selecione-as na lista.',
  ],
  'dry-run.frozen': [
    'Messages that die from now on are not included.',
    'Mensagens que morrerem a partir de agora não entram.',
  ],
  'dry-run.retrying': [
    '{n} of them {is|are} retrying. This ends {its|their} automatic retries.',
    '{n} delas {está|estão} em nova tentativa. Isto encerra as tentativas automáticas.',
  ],
  'dry-run.retrying-left-out': [
    '{n} retrying {letter is|letters are} left out. To take such letters, choose the tab Retrying.',
    '{n} {mensagem em nova tentativa fica|mensagens em nova tentativa ficam} de fora. Para incluí-las, escolha a aba Em nova tentativa.',
  ],
  'redrive.title': ['Redrive dead letters', 'Reenviar mensagens mortas'],
  'redrive.lead': [
    'Redriven messages are published again, starting at attempt 1.',
    'Mensagens reenviadas são publicadas de novo, a partir da tentativa 1.',
  ],
  'redrive.lead.letters': [
    'A redrive sends each letter back to its queue, once.',
    'O reenvio devolve cada mensagem à sua fila, uma vez.',
  ],
  'redrive.would': ['will be redriven.', '{será reenviada|serão reenviadas}.'],
  'redrive.submit': ['Redrive {n}', 'Reenviar {n}'],
  'redrive.candidates': ['Possible queues:', 'Filas possíveis:'],
  'redrive.to.hint': [
    'All selected letters go there. Leave this empty to send each one back to its own queue.',
    'Todas as mensagens selecionadas vão para ela. Deixe em branco para devolver cada uma à sua fila.',
  ],
  'redrive.canary': ['Start with a canary', 'Começar com um canário'],
  'redrive.canary.hint': [
    'Sends 1 message and waits for its outcome, then 10, then 100, and so on. Stops if too many die again.',
    'Envia 1 mensagem e espera o resultado, depois 10, depois 100, e assim por diante. Para se muitas morrerem de novo.',
  ],
  'redrive.share': ['Stop if more than this share dies again', 'Parar se mais do que esta parte morrer de novo'],
  'redrive.share.wrong': ['Enter a number from 0 to 100.', 'Digite um número de 0 a 100.'],
  'redrive.rate': ['Maximum rate', 'Taxa máxima'],
  'redrive.rate.none': ['no limit', 'sem limite'],
  'redrive.rate.unit': ['per second', 'por segundo'],
  'redrive.rate.hint': ['Leave empty for no limit.', 'Deixe vazio para não ter limite.'],
  'redrive.rate.wrong': [
    'Enter a whole number from 1 to 100,000, or leave the field empty.',
    'Digite um número inteiro de 1 a 100.000, ou deixe o campo vazio.',
  ],
  'discard.title': ['Discard dead letters', 'Descartar mensagens mortas'],
  'discard.lead': [
    'Discarded messages are not processed. You can restore them later.',
    'Mensagens descartadas não são processadas. Você pode restaurá-las depois.',
  ],
  'discard.would': ['will be discarded.', '{será descartada|serão descartadas}.'],
  'discard.submit': ['Discard {n}', 'Descartar {n}'],
  'discard.reason.missing': ['Enter a reason.', 'Digite um motivo.'],
  'restore.title': ['Restore discarded messages', 'Restaurar mensagens descartadas'],
  'restore.lead': [
    'Restored messages become dead letters again.',
    'Mensagens restauradas voltam a ser mensagens mortas.',
  ],
  'restore.would': ['will be restored.', '{será restaurada|serão restauradas}.'],
  'restore.submit': ['Restore {n}', 'Restaurar {n}'],

  'edit.lead': [
    'The message is redriven with your changes. The original stays in the history.',
    'A mensagem é reenviada com as suas mudanças. O original fica no histórico.',
  ],
  'edit.draft.given_its_id': [
    'The body had a different message ID, or none. It now has the ID under which the message is stored, which cannot be changed.',
    'O corpo tinha outro ID de mensagem, ou nenhum. Agora tem o ID com que a mensagem está gravada, que não pode mudar.',
  ],
  'edit.draft.empty': [
    'The body could not be read. Fill in this message to replace it.',
    'O corpo não pôde ser lido. Preencha esta mensagem para substituí-lo.',
  ],
  'edit.draft.too_large': [
    'The body is too large to edit here. Fill in this message to replace it.',
    'O corpo é grande demais para ser editado aqui. Preencha esta mensagem para substituí-lo.',
  ],
  'edit.json': ['Full message', 'Mensagem completa'],
  'edit.body': ['Body', 'Corpo'],
  'edit.body.stays': ['The body cannot be edited, because {why}.', 'O corpo não pode ser editado: {why}.'],
  'edit.headers': ['Headers', 'Cabeçalhos'],
  'edit.headers.hint': [
    'Each keeps its type. Those that are not listed stay as they are. To remove one, set it to null.',
    'Cada um mantém seu tipo. Os que não estão listados ficam como estão. Para remover um, defina-o como null.',
  ],
  'edit.headers.fault': [
    'Write a JSON object, in which each value is in quotes or null.',
    'Escreva um objeto JSON, com cada valor entre aspas ou null.',
  ],
  'edit.queue': ['Send to another queue', 'Enviar para outra fila'],
  'edit.queue.hint': ['Leave this empty to send it back.', 'Deixe em branco para devolvê-la.'],
  'edit.unchanged': ['Nothing has changed yet.', 'Nada foi alterado ainda.'],
  'edit.submit': ['Save and redrive', 'Salvar e reenviar'],
  'edit.fault': ['The message must be a JSON object.', 'A mensagem precisa ser um objeto JSON.'],
  'edit.conflict': [
    'Not sent: this dead letter changed while you were editing it.',
    'Não enviada: esta mensagem morta mudou enquanto você a editava.',
  ],
  'edit.conflict.again': ['Check its current state and keep my text', 'Ver o estado atual e manter meu texto'],
  'edit.conflict.by': ['Last change: {what}, by {actor}.', 'Última mudança: {what}, por {actor}.'],
  'edit.conflict.taken': [
    'It is a dead letter again, after rerun {cycle}. You can send your text if it is still correct.',
    'É uma mensagem morta de novo, depois da repetição {cycle}. Você pode enviar seu texto se ele ainda estiver correto.',
  ],
  'edit.conflict.gone': [
    'It is no longer a dead letter ({state}), so it cannot be edited.',
    'Não é mais uma mensagem morta ({state}), então não pode ser editada.',
  ],
};
