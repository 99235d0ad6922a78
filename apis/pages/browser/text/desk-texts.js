import { balanceTexts } from './balance-texts.js';
import { operationTexts } from './operation-texts.js';
import { texts } from './texts.js';

/** UI strings that the desk needs at startup. @satisfies {import('./texts.js').Texts} */
export const deskTexts = {
  ...texts,
  ...balanceTexts,
  ...operationTexts,

  'desk.title': ['Dead-letter desk', 'Mensagens mortas'],
  'desk.description': [
    'See why messages failed, and redrive, edit or discard them.',
    'Veja por que as mensagens falharam, e reenvie, edite ou descarte cada uma.',
  ],
  'command-failed': ['Nothing was changed: {why}', 'Nada foi alterado: {why}'],
  'command-unknown': [
    'The server did not respond, so your request may or may not have gone through. Check Operations before you try again.',
    'O servidor não respondeu, então sua solicitação pode ou não ter sido executada. Confira em Operações antes de tentar de novo.',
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

  'filter.title': ['Filters', 'Filtros'],
  'filter.states': ['State', 'Estado'],
  'filter.search': ['Filter by title, data, error or message ID', 'Filtrar por título, dados, erro ou ID da mensagem'],
  'filter.search.hint': ['Title, data, error or ID', 'Título, dados, erro ou ID'],
  'filter.reason': ['Reason', 'Motivo'],
  'filter.kind': ['Kind', 'Tipo'],
  'filter.of-kind': ['Kind: {kind}', 'Tipo: {kind}'],
  'filter.of-queue': ['Queue: {queue}', 'Fila: {queue}'],
  'filter.any': ['Any', 'Todos'],
  'filter.died-from': ['Died after', 'Morta depois de'],
  'filter.died-before': ['Died before', 'Morta antes de'],
  'filter.cause': ['Cause: {cause}', 'Causa: {cause}'],
  'filter.named': ['Name: {title}', 'Nome: {title}'],
  'filter.where': ['Add a condition, and press Enter', 'Adicione uma condição e tecle Enter'],
  'format.json': ['JSON', 'JSON'],
  'format.text': ['Text', 'Texto'],
  'format.binary': ['Binary', 'Binário'],
  'format.too_large': ['Too large to unpack', 'Grande demais para descompactar'],
  'format.too_deep': ['Nested too deeply to have fields', 'Aninhado demais para ter campos'],
  'format.hidden': ['Hidden, because it is not JSON', 'Oculto, porque não é JSON'],
  'filter.containing': ['Search: {words}', 'Busca: {words}'],
  'filter.from': ['After {time}', 'Depois de {time}'],
  'filter.before': ['Before {time}', 'Antes de {time}'],
  'filter.without': ['Remove filter “{what}”', 'Remover o filtro “{what}”'],
  'filter.clear': ['Clear all filters', 'Limpar todos os filtros'],

  'groups.title': ['Causes', 'Causas'],
  'groups.groups': ['{n} {cause|causes, most frequent first}', '{n} {causa|causas, as mais frequentes primeiro}'],
  'groups.many': ['the {n} most frequent', 'as {n} mais frequentes'],
  'groups.count': ['{n} dead {letter|letters}', '{n} {mensagem morta|mensagens mortas}'],
  'groups.no-text': ['No error message', 'Sem mensagem de erro'],
  'groups.of': ['all with cause {cause}', 'todas com a causa {cause}'],
  'groups.only-kind': ['Filter by this kind', 'Filtrar por este tipo'],
  'groups.more-kinds': ['and {n} more {kind|kinds}', 'e mais {n} {tipo|tipos}'],
  'groups.only-queue': ['Show this queue', 'Mostrar esta fila'],
  'groups.more-queues': ['and {n} more {queue|queues}', 'e mais {n} {fila|filas}'],
  'groups.example': ['Example: ', 'Exemplo: '],
  'groups.show-all': ['Show all causes', 'Mostrar todas as causas'],
  'groups.none': ['No matching causes.', 'Nenhuma causa corresponde.'],
  'groups.good': ['No dead letters.', 'Nenhuma mensagem morta.'],

  'letters.title': ['Dead letters', 'Mensagens mortas'],
  'letters.holds-wait': ['Holds a wait', 'Bloqueia uma espera'],
  'letters.sends': ['{n} {retry or redrive|retries or redrives}', '{n} {reenvio|reenvios}'],
  'letters.choose': ['Select {title}', 'Selecionar {title}'],
  'letters.choose-page': ['Select all listed', 'Selecionar todas as listadas'],
  'letters.none-chosen': ['None selected.', 'Nenhuma selecionada.'],
  'letters.chosen': ['{n} selected.', '{n} {selecionada|selecionadas}.'],
  'letters.all': ['All matching selected ({n}).', 'Todas as correspondentes selecionadas ({n}).'],
  'letters.all.uncounted': ['All matching selected.', 'Todas as correspondentes selecionadas.'],
  'letters.choose-all': ['Select all matching ({n})', 'Selecionar todas as correspondentes ({n})'],
  'letters.choose-all.uncounted': ['Select all matching', 'Selecionar todas as correspondentes'],
  'letters.choose-none': ['Clear selection', 'Limpar a seleção'],
  'letters.too-many': [
    'You can select at most {most} one by one. Select all matching instead.',
    'Você pode selecionar no máximo {most} uma a uma. Selecione todas as correspondentes.',
  ],
  'letters.oldest': ['Oldest first', 'Mais antigas primeiro'],
  'letters.changed': ['The list has changed.', 'A lista mudou.'],
  'letters.update': ['Update', 'Atualizar'],
  show: ['Show', 'Mostrar'],
  'letters.unknown': [
    'There is no dead letter with this message ID. The message may be stored or still being processed.',
    'Não há mensagem morta com este ID. A mensagem pode estar gravada ou ainda em processamento.',
  ],
  'letters.look-on': [
    'None found so far. Select “More” to continue the search.',
    'Nenhuma encontrada até agora. Use “Mais” para continuar a busca.',
  ],
  'letters.none-fit': ['No dead letters match these filters.', 'Nenhuma mensagem morta corresponde a estes filtros.'],
  'letters.none.dead': [
    'No dead letters. Messages that cannot be processed appear here automatically.',
    'Nenhuma mensagem morta. Mensagens que não podem ser processadas aparecem aqui automaticamente.',
  ],
  'letters.none-retrying': ['No letters match.', 'Nenhuma mensagem corresponde.'],
  'letters.known': ['Known: {note}', 'Conhecida: {note}'],
  'letters.not-corrected': ['Not corrected: {why}', 'Não corrigida: {why}'],
  'filter.retrying': ['Retrying letters', 'Mensagens em nova tentativa'],
  'filter.dead-or-retrying': ['Dead and retrying letters', 'Mensagens mortas e em nova tentativa'],
  'letters.none.discarded': ['No discarded messages.', 'Nenhuma mensagem descartada.'],

  'action.redrive': ['Redrive', 'Reenviar'],
  'action.discard': ['Discard', 'Descartar'],
  'action.restore': ['Restore', 'Restaurar'],
  'action.edit': ['Edit and redrive', 'Editar e reenviar'],
  'action.correct': ['Correct', 'Corrigir'],
  'action.rebuild': ['Rebuild', 'Reconstruir'],
  'scope.this': ['This dead letter', 'Esta mensagem morta'],
  'scope.group': ['All with this cause', 'Todas com esta causa'],
  'scope.filter': ['All that match the filters', 'Todas as que correspondem aos filtros'],
  'scope.every': ['All dead letters', 'Todas as mensagens mortas'],
  'scope.selected': ['{n} selected', '{n} {selecionada|selecionadas}'],

  'queue.title': ['Dead-letter queue', 'Fila de mensagens mortas'],
  'queue.lead': [
    'Other systems can read our own dead letters from this queue. Rebuild it to keep only the current dead letters.',
    'Outros sistemas podem ler as nossas mensagens mortas nesta fila. Reconstrua a fila para manter só as atuais.',
  ],
  'queue.holds': ['It holds {n} {message|messages}.', 'Ela tem {n} {mensagem|mensagens}.'],
  'queue.copies': [
    '{n} of them {is|are} outdated: redriven, edited or discarded since.',
    '{n} delas {está desatualizada: já foi reenviada, editada ou descartada|estão desatualizadas: já foram reenviadas, editadas ou descartadas}.',
  ],
  'queue.unknown': [
    'The broker is unavailable, so the size of the queue is unknown.',
    'O broker está indisponível, então o tamanho da fila é desconhecido.',
  ],

  'audit.title': ['Audit log', 'Auditoria'],
  'audit.lead': [
    'Who did what at the desk, including refused requests.',
    'Quem fez o quê no painel, incluindo o que foi recusado.',
  ],
};

/**
 * All of the desk's UI strings, including those of lazy-loaded dialogs.
 * @typedef {typeof deskTexts & typeof import('./letter-texts.js').letterTexts & typeof import('./command-texts.js').commandTexts &
 *   typeof import('./audit-texts.js').auditTexts & typeof import('./correction-texts.js').correctionTexts} DeskTexts
 */
