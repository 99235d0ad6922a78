import { texts } from './texts.js';

/** UI strings that the desk needs at startup. @satisfies {import('./texts.js').Texts} */
export const deskTexts = {
  ...texts,

  'desk.title': ['Dead-letter desk', 'Mensagens mortas'],
  'desk.description': [
    'See why messages failed, and redrive, edit or discard them.',
    'Veja por que as mensagens falharam, e reenvie, edite ou descarte cada uma.',
  ],
  'connection.outage': ['RabbitMQ is down', 'RabbitMQ fora do ar'],
  'command-failed': ['Nothing was changed: {why}', 'Nada foi alterado: {why}'],
  'command-unknown': [
    '{why} Your request may or may not have gone through. Repeat it to find out. It will not be carried out twice.',
    '{why} Sua solicitação pode ou não ter sido executada. Repita-a para saber. Ela não será executada duas vezes.',
  ],

  'error.code.ROLE_REFUSED': ['Only an operator can do this.', 'Só um operador pode fazer isso.'],
  'error.code.NOTHING_SELECTED': [
    'No dead letters match any more. Someone else may have handled them.',
    'Nenhuma mensagem morta corresponde mais. Outra pessoa pode ter cuidado delas.',
  ],
  'error.code.LETTER_UNKNOWN': ['There is no dead letter with this ID.', 'Não há mensagem morta com este ID.'],
  'error.code.DEAD_LETTER_UNKNOWN': ['There is no dead letter with this ID.', 'Não há mensagem morta com este ID.'],
  'error.code.LETTER_STATE': [
    'This dead letter has changed state. Someone else may have handled it.',
    'Esta mensagem morta mudou de estado. Outra pessoa pode ter cuidado dela.',
  ],
  'error.code.LETTER_CHANGED': [
    'This dead letter was redriven or edited while you were looking at it. Check it again first.',
    'Esta mensagem morta foi reenviada ou editada enquanto você a via. Confira-a de novo antes.',
  ],
  'error.code.LETTER_IS_COPY': [
    'This is a copy of another message. If you redrive an edited copy, the same data is stored twice. Discard it instead.',
    'Esta é uma cópia de outra mensagem. Se você reenviar uma cópia editada, os mesmos dados serão gravados duas vezes. Descarte-a.',
  ],
  'error.code.ORDER_STORED': [
    'The row of this message is already stored under another one. Another one would store it twice. Discard this one instead.',
    'A linha desta mensagem já está gravada por outra. Mais uma o gravaria duas vezes. Descarte esta.',
  ],
  'error.code.ORDER_OF_ANOTHER_ROW': [
    'An edit cannot turn a message into that of another row. Restore the original values of the fields that identify its row.',
    'Uma edição não pode transformar a mensagem na de outra linha. Restaure os valores originais dos campos que identificam a linha.',
  ],
  'error.code.LETTER_BLOCKS_GROUP': [
    'This edit would move the message out of the group that it blocks. Discard it to release the group, then restore and edit it.',
    'Esta edição tiraria a mensagem do grupo que ela bloqueia. Descarte-a para liberar o grupo, depois restaure e edite.',
  ],
  'error.code.MESSAGE_NOT_WAITING': [
    'The message is running or no longer waits.',
    'A mensagem está em execução ou não aguarda mais.',
  ],
  'error.code.MESSAGE_IN_OTHER_STEP': ['The message is in another step by now.', 'A mensagem já está em outra etapa.'],
  'error.code.MESSAGE_OF_TABLE': [
    'A row of a table cannot be canceled. Change or delete it at its source.',
    'Uma linha de tabela não pode ser cancelada. Altere ou exclua a linha na origem.',
  ],
  'error.code.LANE_UNKNOWN': ['This lane does not exist.', 'Esta fila não existe.'],
  'error.code.STEPS_DONE': [
    'Some steps of this message are already completed, so it can no longer be edited. Redrive it to continue with the next step.',
    'Algumas etapas desta mensagem já foram concluídas, então ela não pode mais ser editada. Reenvie-a para continuar na próxima etapa.',
  ],
  'error.code.NO_HANDLER': [
    'This kind has no handler, so its messages cannot be edited.',
    'Este tipo não tem handler, então suas mensagens não podem ser editadas.',
  ],
  'error.code.OPERATION_STATE': ['The operation has changed state.', 'A operação mudou de estado.'],
  'error.code.OPERATION_UNKNOWN': ['This operation does not exist.', 'Esta operação não existe.'],
  'error.code.SOURCE_UNKNOWN': [
    'No API is configured for this source.',
    'Nenhuma API está configurada para esta origem.',
  ],
  'error.code.SOURCE_API_UNAVAILABLE': ['The source API is not responding.', 'A API da origem não responde.'],

  'login.why': [
    'Operators can redrive, edit and discard dead letters. Every change is recorded with your name.',
    'Operadores podem reenviar, editar e descartar mensagens mortas. Cada mudança é registrada com o seu nome.',
  ],
  'login.to-read': ['Log in to see the dead letters.', 'Entre para ver as mensagens mortas.'],
  'may.nobody': ['Log in as an operator to make changes.', 'Entre como operador para fazer mudanças.'],
  'may.other': [
    'You are logged in as a {role}. Only operators can make changes.',
    'Você entrou como {role}. Só operadores podem fazer mudanças.',
  ],
  'may.nothing-chosen': ['Select some dead letters first.', 'Selecione primeiro algumas mensagens mortas.'],

  'state.dead': ['Dead letter', 'Mensagem morta'],
  'state.waiting': ['Being processed again', 'Em novo processamento'],
  'state.discarded': ['Discarded', 'Descartada'],
  'state.stored': ['Message stored', 'Mensagem gravada'],
  'state.sent-back': ['Sent back, and not seen again', 'Reenviada, e não vista de novo'],
  'send.not_sent': ['Not sent', 'Não enviada'],
  'send.unknown': ['Fate unknown', 'Desfecho desconhecido'],
  'send.given_back': ['Given back', 'Devolvida'],
  'state.deleted': ['Deleted at its source', 'Excluída na origem'],

  'filter.states': ['State', 'Estado'],
  'filter.reason': ['Reason', 'Motivo'],
  'filter.kind': ['Kind', 'Tipo'],
  'filter.of-kind': ['Kind: {kind}', 'Tipo: {kind}'],
  'filter.cause': ['Cause: {cause}', 'Causa: {cause}'],
  'filter.named': ['Name: {title}', 'Nome: {title}'],
  'format.json': ['JSON', 'JSON'],
  'format.text': ['Text', 'Texto'],
  'format.binary': ['Binary', 'Binário'],
  'format.too_large': ['Too large to unpack', 'Grande demais para descompactar'],
  'format.too_deep': ['Nested too deeply to have fields', 'Aninhado demais para ter campos'],
  'format.hidden': ['Hidden, because it is not JSON', 'Oculto, porque não é JSON'],
  'filter.containing': ['Search: {words}', 'Busca: {words}'],
  'filter.from': ['After {time}', 'Depois de {time}'],
  'filter.before': ['Before {time}', 'Antes de {time}'],

  'groups.title': ['Causes', 'Causas'],

  'letters.title': ['Dead letters', 'Mensagens mortas'],
  'letters.changed': ['The list has changed.', 'A lista mudou.'],
  'letters.update': ['Update', 'Atualizar'],
  show: ['Show', 'Mostrar'],
  'letters.not-corrected': ['Not corrected: {why}', 'Não corrigida: {why}'],
  'filter.retrying': ['Retrying letters', 'Mensagens em nova tentativa'],
  'filter.dead-or-retrying': ['Dead and retrying letters', 'Mensagens mortas e em nova tentativa'],

  'action.redrive': ['Redrive', 'Reenviar'],
  'action.discard': ['Discard', 'Descartar'],
  'action.restore': ['Restore', 'Restaurar'],
  'action.edit': ['Edit and redrive', 'Editar e reenviar'],
  'action.correct': ['Correct', 'Corrigir'],
  'action.all': ['{action} all', '{action} todas'],
  'action.rebuild': ['Rebuild', 'Reconstruir'],
  'scope.this': ['This dead letter', 'Esta mensagem morta'],
  'scope.group': ['All with this cause', 'Todas com esta causa'],
  'scope.filter': ['All that match the filters', 'Todas as que correspondem aos filtros'],
  'scope.every': ['All dead letters', 'Todas as mensagens mortas'],
  'scope.selected': ['{n} selected', '{n} {selecionada|selecionadas}'],

  'operation.pause': ['Pause', 'Pausar'],
  'operation.resume': ['Resume', 'Continuar'],
  'operation.cancel': ['Cancel', 'Cancelar'],
  'operation.cancel.keep': ['Keep it', 'Manter'],
  'operation.to': ['To queue {queue}', 'Para a fila {queue}'],
  'discarded.by': ['Discarded by {actor}', 'Descartada por {actor}'],

  'audit.title': ['Audit log', 'Auditoria'],
  'audit.lead': [
    'Who changed what at the desk, and who was denied access.',
    'Quem alterou o quê no painel, e quem teve o acesso negado.',
  ],
};

/**
 * All of the desk's UI strings, including those of lazy-loaded dialogs.
 * @typedef {typeof deskTexts & typeof import('./letter-texts.js').letterTexts & typeof import('./command-texts.js').commandTexts &
 *   typeof import('./audit-texts.js').auditTexts & typeof import('./correction-texts.js').correctionTexts &
 *   typeof import('./list-texts.js').listTexts &
 *   typeof import('./balance-texts.js').balanceTexts & typeof import('./operation-texts.js').operationTexts} DeskTexts
 */
